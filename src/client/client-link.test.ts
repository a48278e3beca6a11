/** Goal: each request of a link ends as it should. Method: a link to an agent with a fake group. */
import { expect, onTestFinished, test, vi } from "vitest";
import { fakeCluster, testCluster } from "../../test/support/fake-agent.ts";
import { ByteWriter, emptyBytes } from "../core/bytes.ts";
import { MalformedError } from "../core/errors.ts";
import { parseAddress } from "../platform/address.ts";
import { ClientLink } from "./client-link.ts";

async function openLink(lastRequest?: number): Promise<ClientLink> {
  const to = parseAddress((await fakeCluster(1)).agents[0]!.address);
  return new Promise((resolve, closed) => {
    const opened = (): void => resolve(link);
    const link = new ClientLink({ to, cluster: testCluster, name: "", opened, closed }, lastRequest);
    onTestFinished(() => link.close("the test is over"));
  });
}

test("a request on a link that has closed ends without an answer", async () => {
  const link = await openLink();
  link.close("the test says so");
  await new Promise(setImmediate);
  const settle = vi.fn<() => void>();
  link.ask("backupPiece", "main", 0, settle);
  await new Promise(setImmediate);
  expect(settle).toHaveBeenCalledExactlyOnceWith(undefined, undefined);
});

test("an answer to a cancelled request is ignored, also after the numbers wrap, but one to no request is malformed", async () => {
  const link = await openLink(2 ** 31 - 1);
  const answer = (number: number) => (): void => {
    const head = new ByteWriter().uint32(number).finish();
    link.frame({ kind: "statusAnswer", group: "", head, tail: emptyBytes });
  };
  expect(answer(2 ** 31)).toThrow("nothing that was asked");
  for (let count = 0; count < 2; count++) link.ask("status", "", false, () => {})();
  expect(answer(2 ** 31)).not.toThrow();
  expect(answer(2 ** 31 + 1)).toThrow("nothing that was asked");
});

test("a request whose failure is malformed ends when the link closes", async () => {
  const link = await openLink();
  const settle = vi.fn<() => void>();
  link.ask("backupPiece", "main", 0, settle);
  const head = new ByteWriter().uint32(1).finish();
  expect(() => link.frame({ kind: "failed", group: "main", head, tail: emptyBytes })).toThrow(MalformedError);
  link.close("a frame is malformed");
  await new Promise(setImmediate);
  expect(settle).toHaveBeenCalledExactlyOnceWith(undefined, undefined);
});
