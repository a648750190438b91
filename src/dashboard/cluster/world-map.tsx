import type { ClusterMember, ClusterStatus, Region } from "../../client/cluster-status.ts";
import { locations } from "../../protocol/platform/regions.ts";
import { describeMemberState, roundTripText } from "./members.tsx";

/**
 * The land of the earth, from Natural Earth (public domain): a row for each 4° of latitude, from 74° north,
 * and a column for each 4° of longitude, from 178° west.
 */
const land = `
              ##     #         #########                   #       ######
    #####   #   ######  ####   ########           ###         #######################
   #############################################      #
    ##################   ##      #            ### #######################################
           ###########    ###                   #  #############################    ##
            ############ ######             #  # ##############################     #
             ###############                 ###################################
              ###############                ############ #####################
              ##############               ###  # ## # ## ####################
              ############                 ##   # # ##### ################# #
               ###########                 #####      #####################   #
                 ###### #                  ############## #################
                  ###                    ################# ################
                   ##    #               ############# #####  ###########
                   ####     #            ##################    ###   ###   #
                      ##                 ############## #       #     ##   #
                          ###            #################      #      #
                          #####           ### ###########             #
                         #######               #########                 #
                         #########             ########               #  #    ##
                         ###########            #######                #        ###
                         ###########            #######                           #
                          #########             #######  #                   ## #
                           ########             ######  #                   ######       #
                           ########              #####  #                 ########    #
                           ######                ####                    ##########
                           #####                 ####                     #########
                           #####                  #                       #    ####
                           ####                                                 ##       #
                          ###                                                    #      #
                          ##                                                           #
                          ##
                           #
`
  .split("\n")
  .slice(1, -1);

/** Degrees between two rows, and two columns. */
const STEP = 4;
const NORTH = 74;
const WEST = -178;

/** The land as a path. One unit of the map is one degree. */
const DOTS = land
  .flatMap((row, y) =>
    Array.from(row, (cell, x) => (cell === "#" ? `M${(x + 1) * STEP} ${(y + 1) * STEP}h0` : "")),
  )
  .join("");

/** Nodes in one region are drawn side by side, this far apart. */
const APART = 18;

/** A map of the nodes, the leader and the round trips between them. The table has the same data as text. */
export function WorldMap({ status: { members, leader } }: { readonly status: ClusterStatus }) {
  const placed = members.map((member, at) => {
    const before = members.slice(0, at).filter(({ region }) => region === member.region).length;
    const { longitude, latitude } = locations[member.region as Region];
    // Extra nodes in `weur` shift west, because to the east they would overlap `eeur`.
    const aside = before * (member.region === "weur" ? -APART : APART);
    return { member, x: longitude - WEST + STEP + aside, y: NORTH - latitude + STEP };
  });
  // The labels of close neighbours would overlap, so every second one is drawn above its node.
  const isAbove = (x: number, y: number): boolean =>
    placed.filter((other) => Math.abs(other.y - y) < STEP && other.x < x).length % 2 === 1;
  const centre = placed.find(({ member }) => member.id === leader);
  return (
    <svg class="box map" viewBox="24 0 340 138" role="img" aria-label={inWords(members, leader)}>
      <path class="land" d={DOTS} />
      {centre &&
        placed
          .filter(({ member }) => member !== centre.member)
          .map(({ member, x, y }) => (
            <line
              key={member.id}
              class={describeMemberState(member).level}
              x1={centre.x}
              y1={centre.y}
              x2={x}
              y2={y}
            />
          ))}
      {placed.map(({ member, x, y }) => (
        <g
          key={member.id}
          class={`${member.id === leader ? "leader" : ""} ${describeMemberState(member).level}`}
        >
          <circle cx={x} cy={y} r={5.5} />
          <text x={x} y={y + 2.6}>
            {member.id}
          </text>
          <text class={isAbove(x, y) ? "way above" : "way"} x={x} y={y + 13}>
            {roundTripText(member)}
          </text>
        </g>
      ))}
    </svg>
  );
}

function inWords(members: readonly ClusterMember[], leader: number | null): string {
  const each = members.map(({ id, region }) => `${id === leader ? "leader " : ""}${id} in ${region}`);
  return `Map of the nodes: ${each.join(", ")}`;
}
