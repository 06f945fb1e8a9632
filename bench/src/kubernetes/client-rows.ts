import { BenchError } from "../bench-error.ts";
import { type Row, rowAlone } from "../compare/settings.ts";
import type { LoadOptions } from "../load/load-options.ts";
import { type ClientOptions, ClientProcess } from "./client-process.ts";
import type { ClientPhase } from "./phases.ts";

/** Rows whose load the Go program makes: for every server a process of it, from phase to phase. */
export interface ClientRows {
  readonly rows: readonly Row[];
  /** Removes what the load has put into a server that somebody else runs. */
  clean(load: LoadOptions): Promise<void>;
  /** Ends the processes. */
  end(): void;
}

export function clientRows(phases: readonly ClientPhase[], options: ClientOptions): ClientRows {
  const processes = new Map<string, ClientProcess>();
  const start = async (load: LoadOptions): Promise<ClientProcess> => {
    const key = load.endpoints.join();
    // The old process knows the revisions of deleted pods, or of another server on that port.
    processes.get(key)?.end();
    processes.delete(key);
    const client = await ClientProcess.start(options, load);
    processes.set(key, client);
    return client;
  };
  const rows = phases.map((phase, i): Row => {
    const run = async ({ load }: { readonly load: LoadOptions }) => {
      const client = i === 0 ? await start(load) : processes.get(load.endpoints.join());
      if (client === undefined) throw new BenchError("CLIENT", "no pods were created before");
      return phase.run(client);
    };
    const { prepare: _, ...described } = phase;
    return { ...rowAlone({ ...described, run }), side: "all" };
  });
  return {
    rows,
    async clean(load) {
      try {
        await (processes.get(load.endpoints.join()) ?? (await start(load))).run("clean");
      } catch (error) {
        if (!(error instanceof BenchError)) throw error;
        // The program has ended, as by Ctrl-C without a terminal, or its lease has.
        await (await start(load)).run("clean");
      }
    },
    end() {
      for (const client of processes.values()) client.end();
      processes.clear();
    },
  };
}
