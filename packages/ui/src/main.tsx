import { render } from "preact";
import { browserClock } from "./browser/browser-clock.js";
import { tabStorage } from "./browser/tab-storage.js";
import { Page } from "./page.js";
import { followPlace } from "./place.js";
import { Shell, ShellContext } from "./shell.js";

const shell = new Shell({
  clock: browserClock,
  place: followPlace(window),
  storage: tabStorage(),
});

render(
  <ShellContext.Provider value={shell}>
    <Page />
  </ShellContext.Provider>,
  document.getElementById("page")!,
);

// Ignore a failure: other calls show their errors, and only the host's details will be missing.
shell.meetHost().catch(() => undefined);
