/** The time that a user needs to notice a new button, and the usual limit of a double click. */
const NOTICE_MS = 500;
/** How far the pointer may slip between two clicks that aim at the same spot. */
const SLIP_PIXELS = 8;

/**
 * Keeps a repeated click or key from pressing a button that the user has not seen. The second click
 * on Save would otherwise confirm whichever question has taken that button's place.
 *
 * An input is a repetition if it is the same key again, or a click at the same spot. It may press
 * the same button again, but a double click submits a form only once. It presses any other button
 * only after a pause, which counts from the previous input and from the moment at which that button
 * appeared. Likewise, Enter or Space types into a field that its previous press has led to only
 * after a pause.
 */
export function ignoreRepeatedInput(window: Window): void {
  const shownAtMs = trackChanges(window.document.body);
  let input: Input = { name: "", x: 0, y: 0, atMs: 0 };
  /** When the input that `input` repeats was made; undefined if it repeats none. */
  let repeatedAtMs: number | undefined;
  /** Where the last key went that was not ignored. */
  let keyTarget: EventTarget | null = null;
  let focusedAtMs = 0;
  let pressed: { readonly button: Element; readonly question: string | null } | undefined;

  const note = (next: Input, { isContinued }: { isContinued: boolean }) => {
    const distance = Math.hypot(next.x - input.x, next.y - input.y);
    const isSame = next.name === input.name && distance <= SLIP_PIXELS;
    repeatedAtMs = isContinued ? next.atMs : isSame ? input.atMs : undefined;
    input = next;
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const { key, ctrlKey, metaKey, repeat, timeStamp, target } = event;
    const name = ctrlKey || metaKey ? `Control+${key}` : key;
    note({ name, x: 0, y: 0, atMs: timeStamp }, { isContinued: repeat });
    const isField = target instanceof Element && target.closest("input, .editor") !== null;
    const isStray = (name === "Enter" || name === " ") && isField && target !== keyTarget;
    const pauseMs = timeStamp - Math.max(repeatedAtMs ?? 0, focusedAtMs);
    if (repeatedAtMs !== undefined && isStray && pauseMs < NOTICE_MS) {
      event.preventDefault();
      event.stopPropagation();
    } else {
      keyTarget = target;
    }
  };
  const onClick = (event: MouseEvent) => {
    const { detail, clientX: x, clientY: y, timeStamp: atMs, target } = event;
    // A click that a key has caused has a count of 0.
    if (detail > 0) note({ name: "click", x, y, atMs }, { isContinued: detail > 1 });
    const button = target instanceof Element ? target.closest("button") : null;
    if (button === null) return;
    const question = (button.closest("[role=alertdialog]") ?? button).textContent;
    const isOther = button !== pressed?.button || question !== pressed.question;
    const pauseMs = input.atMs - Math.max(repeatedAtMs ?? 0, shownAtMs(button));
    const isSubmittedTwice = !isOther && detail > 1 && button.type === "submit";
    if (isSubmittedTwice || (repeatedAtMs !== undefined && isOther && pauseMs < NOTICE_MS)) {
      event.preventDefault();
      event.stopPropagation();
    } else {
      pressed = { button, question };
    }
  };
  const onInput = ({ timeStamp }: Event) => {
    input = { ...input, name: "", atMs: timeStamp };
    repeatedAtMs = undefined;
  };
  window.addEventListener("focusin", ({ timeStamp }) => (focusedAtMs = timeStamp));
  window.addEventListener("keydown", onKeyDown, { capture: true });
  window.addEventListener("click", onClick, { capture: true });
  window.addEventListener("input", onInput, { capture: true });
}

interface Input {
  /** A key's name, or "click". */
  readonly name: string;
  readonly x: number;
  readonly y: number;
  readonly atMs: number;
}

/** @returns when an element was added, opened as part of a dialog, or given its present text */
function trackChanges(root: Node): (element: Node) => number {
  const changedAtMs = new WeakMap<Node, number>();
  new MutationObserver((records) => {
    const nowMs = performance.now();
    for (const { type, target, addedNodes } of records) {
      const changed = type === "characterData" ? target.parentNode : target;
      for (const node of type === "childList" ? addedNodes : [changed]) {
        if (node !== null) changedAtMs.set(node, nowMs);
      }
    }
  }).observe(root, {
    subtree: true,
    childList: true,
    characterData: true,
    attributeFilter: ["open"],
  });
  const shownAtMs = (node: Node | null): number =>
    node === null ? 0 : Math.max(changedAtMs.get(node) ?? 0, shownAtMs(node.parentNode));
  return shownAtMs;
}
