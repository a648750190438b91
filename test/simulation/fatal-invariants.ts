import { softInvariants } from "../../src/core/soft-invariant.ts";

softInvariants.areFatal = true;
