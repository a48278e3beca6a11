/** The environment that processes inherit from a test. */

/** The environment before the tests began: for programs that download something. */
export const environmentOfUser: NodeJS.ProcessEnv = { ...process.env };

// With it, Node 20 reads all root certificates whenever it starts, which triples that time. Our agents trust none of them.
delete process.env["NODE_EXTRA_CA_CERTS"];
