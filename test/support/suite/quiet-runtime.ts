/** What workerd prints when a test ends or breaks an object on purpose, and its notes on late alarms. */
const expected = [
  /^NOSENTRY/,
  /^(uncaught exception; )?exception = .*(a crash was asked for|the node was erased|the disk is full)/,
  /^(uncaught exception; )?exception = .*the node was decommissioned/,
  /^uncaught exception; .*storage has a format that this version of Timberline can't read/,
  /^exception = .*other end of WebSocketPipe was destroyed/,
];

/**
 * Keeps these dumps out of the output of a run. All other messages of workerd are still printed. Its plugin
 * writes each message straight to the streams of this process, and has no option to choose among them.
 */
export function setup(): () => void {
  const streams = [process.stdout, process.stderr].map((stream) => ({ stream, write: stream.write }));
  for (const { stream, write } of streams)
    stream.write = (...args: unknown[]): boolean =>
      expected.some((pattern) => pattern.test(String(args[0]))) || Reflect.apply(write, stream, args);
  return () => {
    for (const { stream, write } of streams) stream.write = write;
  };
}
