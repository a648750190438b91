import type { Destination } from "../backup/download.ts";
import { frame, type Head, type Part, Pieces } from "../backup/parts.ts";

/** All pieces of an upload but the last must have the same size, and at least 5 MiB. */
const pieceBytes = 8_388_608;

/** A backup that is written to a bucket. It is there only once it is complete. */
export class Upload implements Destination {
  readonly #upload: R2MultipartUpload;
  readonly #waiting = new Pieces();
  readonly #uploaded: R2UploadedPart[] = [];
  head: Head | null = null;
  after = 0;

  constructor(upload: R2MultipartUpload) {
    this.#upload = upload;
  }

  async append(payload: Uint8Array, part: Part): Promise<void> {
    this.#waiting.push(frame(payload));
    if (part.kind === "head") this.head = part;
    if (part.kind === "rows") this.after = part.upTo;
    while (this.#waiting.length >= pieceBytes) await this.#send(pieceBytes);
  }

  async complete(): Promise<void> {
    await this.#send(this.#waiting.length);
    await this.#upload.complete(this.#uploaded);
  }

  abort(): Promise<void> {
    return this.#upload.abort();
  }

  async #send(size: number): Promise<void> {
    const piece = this.#waiting.take(size);
    if (piece !== null && size > 0)
      this.#uploaded.push(await this.#upload.uploadPart(this.#uploaded.length + 1, piece));
  }
}
