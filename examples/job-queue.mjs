// A service in three processes, each with a member of one cluster inside it. The elected leader
// queues jobs, and all three work them off. Every job is recorded as done exactly once.
//
//   node examples/job-queue.mjs [PORT,PORT,PORT]
//
// That starts the three, kills the leader halfway, and starts it again.
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { startEmbedded } from "kvorum";
import { ClientError } from "kvorum/client";

const NAMES = ["a", "b", "c"];
const JOBS = 12;
const SESSION = { ttlSeconds: 3 };

const [ports = "23800,23801,23802", name, folder] = process.argv.slice(2);
if (name === undefined) await demonstrate();
else await serve();

async function serve() {
  const urlOf = (member) => `http://127.0.0.1:${ports.split(",")[NAMES.indexOf(member)]}`;
  const server = await startEmbedded({
    dataDir: join(folder, name),
    listenClientUrl: false,
    join: NAMES.map(urlOf),
    flags: { name, "listen-peer-urls": urlOf(name) },
  });
  const stop = () => server.stop().then(() => process.exit());
  process.on("SIGINT", stop).on("SIGTERM", stop);
  // Two members already serve, but only three survive the kill.
  while ((await countVoters(server.client)) < NAMES.length) await sleep(200);
  await Promise.all([forever(lead, server.client), forever(work, server.client)]);
}

async function countVoters(client) {
  const { members } = await client.cluster.memberList({ serializable: true });
  return members.filter(({ isLearner }) => !isLearner).length;
}

/** A call may fail while the cluster elects a Raft leader. Both tasks are safe to begin again. */
async function forever(task, client) {
  for (;;) {
    try {
      await task(client);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.code === "CLOSED") return;
      process.send({ text: `${name} tries again: ${error.message}` });
    }
    await sleep(50);
  }
}

async function lead(client) {
  const leadership = await client.election("scheduler").campaign(name, SESSION);
  process.send({ text: `${name} leads`, leader: name });
  const queueNext = async (transaction) => {
    const id = ((await transaction.getJson("last-job")) ?? 0) + 1;
    if (id > JOBS) return;
    transaction.putJson("last-job", id);
    transaction.putJson(`queue/${id}`, { id });
  };
  try {
    // The fence keeps a former leader from writing, even before it knows of its loss.
    for (; leadership.isLeader; await sleep(200)) {
      await client.kv.transact(queueNext, { fence: leadership });
    }
  } finally {
    await leadership.resign();
  }
}

async function work(client) {
  const { kvs } = await client.kv.get("queue/", { prefix: true, sortBy: "create", limit: 3 });
  for (const { key } of kvs) {
    // The claim of a worker that dies expires, and another worker takes the job.
    const claim = await client.tryLock(`claims/${key}`, SESSION);
    if (claim === undefined) continue;
    try {
      const job = await client.kv.getJson(key);
      if (job === undefined) continue;
      await sleep(300); // the work itself
      const finish = (transaction) => {
        transaction.delete(key);
        transaction.putJson(`done/${job.id}`, { by: name });
      };
      await client.kv.transact(finish, { fence: claim });
      const { count } = await client.kv.get("done/", { prefix: true, countOnly: true });
      process.send({ text: `${name} has done job ${job.id}`, done: count });
    } finally {
      await claim.unlock();
    }
  }
}

async function demonstrate() {
  const data = mkdtempSync(join(tmpdir(), "job-queue-"));
  const processes = new Map();
  let [leader, killed] = [];
  await new Promise((finish, fail) => {
    const start = (member) => {
      const child = fork(fileURLToPath(import.meta.url), [ports, member, data]);
      processes.set(member, child.on("message", report));
      child.on("exit", (code) => code > 0 && fail(new Error(`${member} has failed`)));
    };
    const report = (message) => {
      console.log(message.text);
      leader = message.leader ?? leader;
      if (message.done === JOBS) finish();
      else if (message.done >= JOBS / 3 && killed === undefined) {
        killed = leader;
        console.log(`-- killing ${killed}`);
        processes.get(killed).kill("SIGKILL");
      } else if (message.leader !== undefined && processes.get(killed)?.killed) {
        console.log(`-- starting ${killed} again`);
        start(killed);
      }
    };
    NAMES.forEach(start);
    process.once("SIGINT", () => fail(new Error("interrupted")));
  }).finally(async () => {
    for (const child of processes.values()) if (child.kill()) await once(child, "exit");
    rmSync(data, { recursive: true });
  });
  console.log(`all ${JOBS} jobs are done`);
}
