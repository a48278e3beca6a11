/** Cryptography for browsers. The pure folders run there as they are. */
export { browserCryptography, browserVerifier, verifyCertificate } from "./cryptography.ts";
