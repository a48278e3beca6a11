/** Requests of a client that reads slowly: each is answered exactly once, and few are restarted at a time. */
import { describe, expect, test } from "vitest";
import { PendingRequests, type Begin } from "./pending-requests.ts";

/** The client's side of the requests. It is behind while more than three answers are unread. */
class Client {
  readonly answered: number[] = [];
  readonly requests = new PendingRequests(() => this.unread > 3);
  unread = 0;
  /** Begun and not answered. */
  readonly open = new Map<number, () => void>();
  #most = 0;

  /** `atOnce`: the group answers from inside the call. */
  ask(number: number, how: "atOnce" | "later" | "canBeTakenBack" | "query"): void {
    const begin: Begin = (answer) => {
      const send = (): void => {
        this.open.delete(number);
        answer(() => {
          this.unread += 1;
          this.answered.push(number);
        });
      };
      if (how === "atOnce") {
        send();
        return undefined;
      }
      this.open.set(number, send);
      this.#most = Math.max(this.#most, this.open.size);
      return how === "later" ? undefined : () => void this.open.delete(number);
    };
    this.requests.ask(number, true, begin, how === "query");
  }

  /** The most that were open at once since the last call. */
  get most(): number {
    const most = this.#most;
    this.#most = this.open.size;
    return most;
  }

  answerAll(): void {
    const open = [...this.open.values()];
    for (const send of open) send();
  }

  /** Reads all buffered answers, which resumes the deferred requests. */
  read(): void {
    this.unread = 0;
    this.requests.resume();
  }
}

const numbers = Array.from({ length: 100 }, (_, at) => at + 1);

describe("a client that reads slowly", () => {
  test.each(["atOnce", "later", "canBeTakenBack"] as const)(
    "eventually gets exactly one answer per request: %s",
    (how) => {
      const client = new Client();
      for (const number of numbers) client.ask(number, how);
      for (let reads = 0; reads < 200 && client.answered.length < numbers.length; reads++) {
        client.answerAll();
        client.read();
      }
      expect(client.answered.toSorted((a, b) => a - b)).toEqual(numbers);
      expect(numbers.some((number) => client.requests.has(number))).toBe(false);
    },
  );

  test.each([
    ["later", 16],
    ["query", 16],
    ["canBeTakenBack", 100],
  ] as const)("has at most 16 restarted at a time, except long polls: %s", (how, most) => {
    const client = new Client();
    client.unread = 10;
    for (const number of numbers) client.ask(number, how);
    expect(client.most).toBe(0);
    client.read();
    expect(client.most).toBe(most);
  });

  test("gets no answers to cancelled requests", () => {
    const client = new Client();
    client.unread = 10;
    for (const number of numbers) client.ask(number, "later");
    for (const number of numbers) if (number % 2 === 0) client.requests.cancel(number);
    for (let reads = 0; reads < 200; reads++) {
      client.read();
      client.answerAll();
    }
    expect(client.answered).toEqual(numbers.filter((number) => number % 2 === 1));
  });
});
