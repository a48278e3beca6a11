/**
 * News that a table keeps in binary, and turns into JSON only for a watcher. Each grant and release of a lease is news, and most is never read.
 * The binary form never leaves the process, so a codec may change at any time.
 *
 * ```
 * [u16 topic length][topic] [0] [the codec's bytes]
 * ```
 */
import { ByteWriter, type Codec, writeUint16 } from "../core/index.ts";
import { keyEnd, keyStart } from "./map-record.ts";

/** No JSON begins with this byte, so a table can have news of both forms. */
const marker = 0;
const draft = new ByteWriter(4096);

/** A record for the history, valid until the next call here. The topic is these names, each with a zero character behind it, as in `leaseTopic`. */
export function binaryNews<News>(names: readonly string[], news: News, codec: Codec<News>): Uint8Array {
  draft.drop();
  draft.uint16(0);
  for (const name of names) draft.characters(name).uint8(0);
  const topicBytes = draft.byteLength - keyStart;
  codec.write(news, draft.uint8(marker));
  const record = draft.finish();
  writeUint16(record, 0, topicBytes);
  return record;
}

/** A change of the history with its news as JSON, valid until the next call here. */
export function withJsonNews(change: Uint8Array, codec: Codec<object>): Uint8Array {
  const start = keyEnd(change, 1);
  if (change[start] !== marker) return change;
  const news = codec.decode(change.subarray(start + 1));
  draft.drop();
  return draft.raw(change.subarray(0, start)).json(news).finish();
}
