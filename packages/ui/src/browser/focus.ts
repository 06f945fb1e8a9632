/** Whether nothing has the focus, or something that has been hidden. */
export function isFocusLost(): boolean {
  const { activeElement, body } = document;
  return activeElement === body || !activeElement?.checkVisibility();
}

/** Gives the focus to an element, or to the screen if that element has gone. */
export function restoreFocus(element?: HTMLElement): void {
  (element?.checkVisibility() ? element : document.querySelector("main"))?.focus({
    preventScroll: true,
  });
}
