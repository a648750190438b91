/**
 * A stream that stays at most `ahead` items ahead of its reader, so that a slow reader costs little memory.
 * If `items` throws, the stream is aborted. `ReadableStream.from` is missing in some browsers.
 */
export function toReadableStream<Item>(items: AsyncIterator<Item>, ahead: number): ReadableStream<Item> {
  return new ReadableStream<Item>(
    {
      async pull(controller) {
        const { done, value } = await items.next();
        if (done === true) controller.close();
        else controller.enqueue(value);
      },
      async cancel() {
        await items.return?.();
      },
    },
    { highWaterMark: ahead },
  );
}
