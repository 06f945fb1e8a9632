/**
 * The entry document of the web console. The key follows the "#" in the address, so browsers don't
 * send it. The script exchanges it for a cookie and redirects to the console, which also keeps the
 * key out of the browser's history.
 */
export const ENTRY_HTML = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Kvorum</title>
<link rel="icon" href="data:,">
<p id="message">Opening the web console. This needs JavaScript.</p>
<script src="enter.js"></script>
</html>
`;

export const ENTRY_SCRIPT = `const key = location.hash.slice(1);
history.replaceState(null, "", location.pathname);
const enter = async () => {
  if (key === "") return true;
  const body = JSON.stringify({ key });
  const headers = { "Content-Type": "application/json" };
  return (await fetch("enter", { method: "POST", headers, body })).ok;
};
enter().then(
  (mayEnter) => {
    if (mayEnter) location.replace("ui/");
    else show("This address was used already: take the newest that kvorumctl ui has printed.");
  },
  () => show("kvorumctl ui does not answer: start it again."),
);
function show(text) {
  document.getElementById("message").textContent = text;
}
`;

/** The message for anyone without a session, shown in a browser or as the console's own refusal. */
export const NO_COOKIE =
  "this browser has no cookie for the web console, or an old one: open the newest address that " +
  "kvorumctl ui has printed, or start it again";
