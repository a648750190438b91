/** The production Worker, in a build that swaps two fields of a row when it reads them. */
import { headerCodec } from "../../../../src/store/row-header.ts";

const { read } = headerCodec;
headerCodec.read = (field) => {
  const header = read(field);
  return { ...header, bytes: header.dataChecksum, dataChecksum: header.bytes };
};

export { default, TimberlineNode, TimberlineRunner } from "../../../../src/worker.ts";
