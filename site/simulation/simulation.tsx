import { render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Player } from "./player.tsx";
import { chapters, stories } from "./stories.ts";
import "./simulation.css";

/** Shows the simulation in an element. Returns a function that stops and removes it. */
export function show(element: HTMLElement): () => void {
  render(<Simulation />, element);
  return () => render(null, element);
}

/** The address of a story within the page. The slash tells it from the anchor of a heading. */
const addressOf = (id: string): string => `#/${id}`;

function useAddress(): string {
  const [address, setAddress] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setAddress(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return address;
}

/** The list of stories, and the story that the address names: the real core in a small simulated world. */
function Simulation() {
  const address = useAddress();
  const page = useRef<HTMLDivElement>(null);
  const shown = useRef(address);
  useEffect(() => {
    // The link that led here may be gone, or far below on a small screen.
    if (shown.current !== address) page.current?.querySelector("h1")?.focus();
    shown.current = address;
  }, [address]);
  const index = Math.max(
    0,
    stories.findIndex(({ story }) => addressOf(story.id) === address),
  );
  const [selected, next] = stories.slice(index);
  if (selected === undefined) return null;
  const { story, title } = selected;
  return (
    <div class="simulation" ref={page}>
      <nav class="stories" aria-label="Stories">
        {chapters.map((chapter) => (
          <section key={chapter.title}>
            <h2>{chapter.title}</h2>
            <ul>
              {chapter.stories.map(({ id, title }) => (
                <li key={id}>
                  <a href={addressOf(id)} aria-current={id === story.id ? "page" : undefined}>
                    {title}
                  </a>
                </li>
              ))}
            </ul>
          </section>
        ))}
      </nav>
      <Player
        key={story.id}
        story={story}
        title={title}
        next={next === undefined ? null : addressOf(next.story.id)}
      />
    </div>
  );
}
