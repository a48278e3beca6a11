import { QuorateError } from "../../src/core/errors.ts";

/** The error with which a promise rejects. Fails if that is no `QuorateError`, or if the promise resolves. */
export async function rejectionOf(promise: Promise<unknown>): Promise<QuorateError> {
  try {
    await promise;
  } catch (error) {
    if (error instanceof QuorateError) return error;
    throw error;
  }
  throw new Error("it resolved, and should not have");
}
