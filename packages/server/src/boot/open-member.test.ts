import { type Backend, createMemoryEngine, MemoryDisk } from "@kvorum/backends";
import { MemoryFileSystem } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import type { MemberOptions } from "./member-options.ts";
import { closeMember, openMember } from "./open-member.ts";
import { bootOptions } from "./testing/boot-options.ts";

const user = Buffer.from("a-user");

/** A data directory that counts who holds it and its engine. */
class Place {
  readonly open = { directories: 0, engines: 0 };
  views = 0;
  readonly #disk = new MemoryDisk();
  readonly #fs = new MemoryFileSystem({ seed: 1 });

  async write(ops: Parameters<Backend["commit"]>[0]): Promise<void> {
    const backend = await createMemoryEngine({ disk: this.#disk }).open({ directory: "/data" });
    await backend.commit(ops);
    await backend.close();
  }

  options(): MemberOptions {
    const engine = createMemoryEngine({ disk: this.#disk });
    return bootOptions({
      dataDir: "/data",
      fs: this.#fs,
      engine: {
        ...engine,
        open: async () => {
          const backend = await engine.open({ directory: "/data" });
          this.open.engines++;
          const { view } = backend;
          backend.view = () => {
            this.views++;
            return view.call(backend);
          };
          const close = backend.close.bind(backend);
          backend.close = () => {
            this.open.engines--;
            return close();
          };
          return backend;
        },
      },
      lockDirectory: async () => {
        this.open.directories++;
        return {
          release: async () => {
            this.open.directories--;
          },
        };
      },
    });
  }
}

test("a new member makes no commit and no view of its engine before it serves", async () => {
  const place = new Place();
  const parts = await openMember(place.options());
  expect(place.views).toBe(0);
  await closeMember(parts);
  await closeMember(await openMember(place.options()));
  expect(place.views).toBeGreaterThan(0);
});

test("the committer hears of the log's writes", async () => {
  const parts = await openMember(new Place().options());
  const logWritten = vi.spyOn(parts.opened.buffered.scaler, "logWritten");
  await parts.disk.log.wal.saveSnapshot({ index: 0, term: 0, confState: undefined });
  await closeMember(parts);
  expect(logWritten).toHaveBeenCalled();
});

test("a member whose content can't be read leaves nothing open, and opens once it is readable", async () => {
  const place = new Place();
  await closeMember(await openMember(place.options()));
  expect(place.open).toEqual({ directories: 0, engines: 0 });

  // A length that goes beyond the record's end.
  const broken = Buffer.from([0x0a, 0xff]);
  await place.write([{ bucket: "authUsers", key: user, value: broken }]);
  await expect(openMember(place.options())).rejects.toThrow();
  expect(place.open).toEqual({ directories: 0, engines: 0 });

  await place.write([{ bucket: "authUsers", key: user, value: undefined }]);
  await closeMember(await openMember(place.options()));
});
