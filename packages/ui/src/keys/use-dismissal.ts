import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/**
 * Keyboard handling for a confirmation dialog. Its safe button gets the focus, and Escape presses
 * that button wherever the focus is.
 * @returns the button's `ref`, and its handler, which gives the focus back to where it was
 */
export function useDismissal(
  onCancel: () => void,
): [RefObject<HTMLButtonElement | null>, () => void] {
  const button = useRef<HTMLButtonElement>(null);
  const opener = useRef(document.activeElement);
  useLayoutEffect(() => {
    button.current?.focus();
    const onKeyDown = ({ key }: KeyboardEvent) => {
      if (key === "Escape") button.current?.click();
    };
    document.addEventListener("keydown", onKeyDown);
    return () => document.removeEventListener("keydown", onKeyDown);
  }, []);
  const cancel = () => {
    if (opener.current instanceof HTMLElement) opener.current.focus();
    onCancel();
  };
  return [button, cancel];
}
