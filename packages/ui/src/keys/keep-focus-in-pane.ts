/**
 * A `ref` for a part of the pane that goes away by what is done in it. If the part has the focus
 * then, the pane gets it. Otherwise it would fall to the body, and a screen reader lose its place.
 */
export function keepFocusInPane(part: HTMLElement | null): () => void {
  return () => {
    if (!part?.contains(document.activeElement)) return;
    part.closest<HTMLElement>(".pane")?.focus({ preventScroll: true });
  };
}
