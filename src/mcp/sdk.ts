/** What we use of the official SDK. The build bundles it into one file, since installed it takes 22 MB. */
export { McpServer } from "@modelcontextprotocol/server";
export { serveStdio } from "@modelcontextprotocol/server/stdio";
