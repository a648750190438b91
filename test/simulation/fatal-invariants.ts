import { softInvariants } from "../../src/soft-invariant.ts";

softInvariants.areFatal = true;
