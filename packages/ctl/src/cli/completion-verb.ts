import { completionScripts } from "./completion-scripts.ts";
import { CtlError } from "./ctl-error.ts";
import type { Io } from "./io.ts";
import { type Verb, verb } from "./verb.ts";

const SHELLS = Object.keys(completionScripts);

/** `completion bash`: prints what makes that shell complete the tool's command lines. */
export function completionVerb<Context extends { readonly io: Io }>(tool: string): Verb<Context> {
  return verb({
    name: "completion",
    usage: `completion [${SHELLS.join("|")}]`,
    summary: "Generate completion script",
    description: descriptionFor(tool),
    flags: {},
    choices: SHELLS,
    async run({ io }: Context, { args }) {
      const help = `Run '${tool} completion --help' for usage.\n`;
      if (args.length !== 1) {
        throw new CtlError("error", `accepts 1 arg(s), received ${args.length}`, { help });
      }
      const [shell] = args;
      if (!Object.hasOwn(completionScripts, shell!)) {
        throw new CtlError("error", `invalid argument "${shell}" for "${tool} completion"`, {
          help,
        });
      }
      io.stdout.write(completionScripts[shell!]!(tool));
    },
  });
}

function descriptionFor(tool: string): string {
  return `To load completions:

Bash:

  $ source <(${tool} completion bash)

  # To load completions for each session, execute once:
  $ ${tool} completion bash > /etc/bash_completion.d/${tool}

Zsh:

  # If shell completion is not already enabled in your environment, execute once:
  $ echo "autoload -U compinit; compinit" >> ~/.zshrc

  # To load completions for each session, execute once, then start a new shell:
  $ ${tool} completion zsh > "\${fpath[1]}/_${tool}"

fish:

  $ ${tool} completion fish | source

  # To load completions for each session, execute once:
  $ ${tool} completion fish > ~/.config/fish/completions/${tool}.fish`;
}
