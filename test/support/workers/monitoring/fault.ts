/** `down`: nothing reaches the node; `deaf`: no peer does; `slow`: messages of peers take 1.5 s. */
export type Fault = "down" | "deaf" | "slow" | "none";
