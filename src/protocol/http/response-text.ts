/** Each chunk counts as at least this many bytes, because a smaller chunk takes just as long to read. */
export const CHUNK_BYTES_MIN = 1_024;

/** Reads a response as text. Stops and returns null if it exceeds `bytesMax` or has too many chunks. */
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
