/** Like `list.push(...items)`, which overflows the stack at about 120,000 items. */
export function pushAll<T>(list: T[], items: Iterable<T>): void {
  for (const item of items) list.push(item);
}
