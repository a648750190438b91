/**
 * What an eye would remark on a page as it is: texts and controls that are outside of the window or of their
 * box, covered, cut, or broken within a word. A driver of tests does not see that, because it scrolls to what
 * it presses.
 *
 * It runs in the page, so it uses nothing from outside.
 */
export function remarks(): string[] {
  const found = new Set<string>();
  const modal = document.querySelector("dialog:modal");
  const open = modal ?? document.querySelector(":popover-open") ?? document.body;
  const slack = 1.5;
  const report = (element: Element, what: string | null): void => {
    if (what === null) return;
    const text = element.getAttribute("aria-label") || element.textContent || element.outerHTML;
    found.add(`${element.tagName.toLowerCase()} “${text.trim().slice(0, 60)}” ${what}`);
  };
  /** Shown only to those who do not see, or not at all. */
  const isUnseen = (element: Element): boolean =>
    !element.checkVisibility({ visibilityProperty: true, contentVisibilityAuto: true }) ||
    element.closest("[aria-hidden=true], option") !== null ||
    [...ancestorsOf(element)].some((one) => getComputedStyle(one).clipPath !== "none");

  function* ancestorsOf(element: Element): Iterable<Element> {
    for (let one: Element | null = element; one !== null; one = one.parentElement) yield one;
  }

  /** How much of a rectangle is beyond the sides of a box, and above or below it. */
  const beyond = (inner: DOMRect, outer: { left: number; right: number; top: number; bottom: number }) => ({
    x: Math.max(outer.left - inner.left, inner.right - outer.right) > slack,
    y: Math.max(outer.top - inner.top, inner.bottom - outer.bottom) > slack,
  });

  /**
   * Looks at all boxes around a thing. Only up and down may it be necessary to scroll, where a scroll bar
   * shows that.
   */
  function placeOf(element: Element, rect: DOMRect): string | null {
    const { clientWidth, clientHeight } = document.documentElement;
    const isFixed = open !== document.body;
    const [top, bottom] = isFixed ? [0, clientHeight] : [-scrollY, Number.POSITIVE_INFINITY];
    const outside = beyond(rect, { left: 0, right: clientWidth, top, bottom });
    let canScroll = false;
    for (const box of ancestorsOf(element)) {
      const { overflowX, overflowY, textOverflow, webkitLineClamp, display } = getComputedStyle(box);
      if (box === document.body || display === "inline" || display === "contents") continue;
      const { x, y } = beyond(rect, box.getBoundingClientRect());
      const isShortened =
        overflowX === "hidden" && ((x && textOverflow === "ellipsis") || (y && webkitLineClamp !== "none"));
      // The whole text is in what opens, or in the title.
      if (isShortened && box.closest("summary, [title]") !== null) return null;
      if (x) return `is beyond the side of its ${box.tagName.toLowerCase()}`;
      const hasBar = box instanceof HTMLElement && box.offsetWidth - box.clientWidth > 8;
      canScroll ||= /auto|scroll/.test(overflowY) && hasBar;
      if (y && !canScroll && overflowY !== "visible") return "is cut";
      if (box === open) break;
    }
    return outside.x || (outside.y && !canScroll) ? "is outside of the window" : null;
  }

  /** Whether it is in a part of a list that one has to scroll to. */
  function isScrolledAway(element: Element, rect: DOMRect): boolean {
    return [...ancestorsOf(element)].some((box) => beyond(rect, box.getBoundingClientRect()).y);
  }

  /** A control that stands on a text. */
  function coverOf(element: Element, rect: DOMRect): string | null {
    const { left, top, bottom } = rect;
    // A text with an ellipsis is drawn only up to the edge of its element.
    const right = Math.min(rect.right, element.getBoundingClientRect().right);
    if (isScrolledAway(element, rect)) return null;
    const cover = boxes.find(
      ({ control, box }) =>
        Math.min(right, box.right) - Math.max(left, box.left) > slack &&
        Math.min(bottom, box.bottom) - Math.max(top, box.top) > slack &&
        !control.contains(element) &&
        !element.contains(control),
    );
    return cover === undefined ? null : `is below the ${cover.control.tagName.toLowerCase()}`;
  }

  function lookAtText(node: Text, element: Element): void {
    const range = document.createRange();
    range.selectNodeContents(node);
    const rects = [...range.getClientRects()].filter(({ width }) => width > 0);
    for (const rect of rects) report(element, placeOf(element, rect) ?? coverOf(element, rect));
    if (rects.length < 2 || element.closest("pre, code") !== null) return;
    for (const { index, 0: word } of node.data.matchAll(/\p{L}{2,}/gu)) {
      range.setStart(node, index);
      range.setEnd(node, index + word.length);
      if (new Set([...range.getClientRects()].map(({ top }) => Math.round(top))).size > 1)
        report(element, `is broken within “${word}”`);
    }
  }

  /** A field shows only a part of a text that is wider than it. */
  function lookIntoField(field: Element): void {
    const text =
      field instanceof HTMLSelectElement
        ? field.selectedOptions[0]?.text
        : field instanceof HTMLInputElement && field.placeholder;
    const pen = document.createElement("canvas").getContext("2d");
    if (!text || pen === null) return;
    const { font, paddingLeft, paddingRight } = getComputedStyle(field);
    pen.font = font;
    const arrow = field instanceof HTMLSelectElement ? 20 : 0;
    const room = field.clientWidth - Number.parseFloat(paddingLeft) - Number.parseFloat(paddingRight) - arrow;
    if (pen.measureText(text).width > room) report(field, `cuts “${text}”`);
  }

  function lookAtControl(control: Element): void {
    report(control, placeOf(control, control.getBoundingClientRect()));
    lookIntoField(control);
    // What is below can be scrolled to, but the buttons of a dialog must be there at once.
    if (modal === null) control.scrollIntoView({ block: "center", inline: "nearest", behavior: "instant" });
    const { left, top, width, height } = control.getBoundingClientRect();
    const there = document.elementFromPoint(left + width / 2, top + height / 2);
    if (there === null || !(control.contains(there) || there.contains(control)))
      report(control, `is covered by ${there?.tagName.toLowerCase() ?? "the edge"}`);
  }

  const controls = [
    ...open.querySelectorAll("a[href], button, input, select, textarea, summary, [role=switch]"),
  ].filter((control) => !isUnseen(control));
  // A link that wraps has a box in each line, and does not cover the text beside it.
  const boxes = controls
    // The page scrolls below the frame.
    .filter((control) => scrollY === 0 || control.closest(".frame") === null)
    .flatMap((control) => Array.from(control.getClientRects(), (box) => ({ control, box })))
    .filter(({ control, box }) => control instanceof HTMLElement && !isScrolledAway(control, box));
  const texts = document.createTreeWalker(open, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const node = texts.currentNode as Text;
    const element = node.parentElement;
    if (node.data.trim() !== "" && element !== null && !isUnseen(element)) lookAtText(node, element);
  }
  const place = scrollY;
  for (const control of open.querySelectorAll(
    "a[href], button, input, select, textarea, summary, [role=switch]",
  ))
    if (!isUnseen(control)) lookAtControl(control);
  scrollTo({ top: place, behavior: "instant" });
  return [...found];
}
