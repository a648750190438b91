/** Each chunk counts as at least this size, bytes. Reading a smaller chunk takes just as long. */
export const CHUNK_BYTES_MIN = 1_024;

/** The text of an answer. Null if it has more than `bytesMax`, or too many chunks; the rest is not read. */
export async function boundedText({ body }: Response, bytesMax: number): Promise<string | null> {
  if (body === null) return "";
  const decoder = new TextDecoder();
  let text = "";
  let bytes = 0;
  for await (const chunk of body) {
    bytes += Math.max(chunk.length, CHUNK_BYTES_MIN);
    if (bytes > bytesMax) return null;
    text += decoder.decode(chunk, { stream: true });
  }
  return text + decoder.decode();
}
