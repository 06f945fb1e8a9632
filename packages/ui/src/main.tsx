import { render } from "preact";
import { Session, type TabStorage } from "./api/session.ts";
import { clockUntil } from "./browser/browser-clock.ts";
import { restoreFocus } from "./browser/focus.ts";
import { ignoreRepeatedInput } from "./browser/repeated-input.ts";
import { tabStorage } from "./browser/tab-storage.ts";
import { followPlace } from "./place.ts";
import { Shell, ShellContext } from "./shell.ts";
import { WebConsole } from "./web-console.tsx";

const INPUT_EVENTS = ["pointerdown", "pointermove", "keydown", "input", "wheel"];

/**
 * Builds the whole console for the user in the storage, and anew when that session ends. Its calls,
 * timers, listeners and elements end with it, and nothing but the storage is passed on. So no view
 * needs code to forget a user, as long as none keeps state outside the shell and its components.
 */
function start(storage: TabStorage): void {
  const session = new Session(storage);
  const { ended } = session;
  const place = followPlace(window, session);
  const shell = new Shell({ clock: clockUntil(ended), place, session });
  const listening = { signal: ended, capture: true, passive: true };
  for (const name of INPUT_EVENTS) {
    window.addEventListener(name, () => shell.activity.noteInput(), listening);
  }

  // The back/forward cache would bring this document back after a sign-out in a later one.
  let isLeaving = false;
  const leave = () => {
    isLeaving = true;
    session.end();
  };
  window.addEventListener("pagehide", leave, { signal: ended });

  const root = document.getElementById("page")!;
  ended.addEventListener("abort", () => {
    render(null, root);
    if (isLeaving) return;
    start(storage);
    restoreFocus();
  });
  render(
    <ShellContext.Provider value={shell}>
      <WebConsole />
    </ShellContext.Provider>,
    root,
  );

  // Ignore a failure: other calls show their errors, and only the host's details will be missing.
  shell.meetHost().catch(() => undefined);
}

ignoreRepeatedInput(window);
start(tabStorage());
window.addEventListener("pageshow", ({ persisted }) => {
  if (persisted) start(tabStorage());
});
