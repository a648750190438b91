import { softInvariants } from "../../src/base/soft-invariant.ts";

softInvariants.areFatal = true;
