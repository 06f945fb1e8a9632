/**
 * A `ref` for a part of the pane that its own action removes. If that part has the focus, the pane
 * takes it. Otherwise the focus would fall to the body, and a screen reader would lose its
 * position.
 */
export function keepFocusInPane(part: HTMLElement | null): () => void {
  return () => {
    if (!part?.contains(document.activeElement)) return;
    part.closest<HTMLElement>(".pane")?.focus({ preventScroll: true });
  };
}
