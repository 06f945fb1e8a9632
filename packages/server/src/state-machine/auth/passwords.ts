import { ApiError, apiError } from "@kvorum/api";
import { messageOf, Semaphore, type Waiter } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Status } from "@kvorum/grpc";
import { bcrypt } from "./bcrypt.ts";
import { authLimits } from "./limits.ts";
import { type PasswordJob, PasswordThread, withLoadCause } from "./password-thread.ts";

/**
 * Runs bcrypt, which is slow on purpose, in dedicated threads; further passwords are queued. Node's
 * thread pool is avoided because it writes the WAL. Two passwords and two slow name lookups (Node's
 * maximum) would occupy all four of its threads, and a write would wait for seconds.
 *
 * Rejected: one password at a time on the pool, which leaves the WAL one thread and halves the
 * login rate; UV_THREADPOOL_SIZE, which has no effect once the pool has started, and loading a
 * module starts it.
 */
export class Passwords {
  readonly #cost: number;
  readonly #semaphore = new Semaphore("passwords", authLimits.passwordsAtOnceMax, nodeClock);
  /** Begun when they are first needed, kept until `close`. */
  readonly #idle: PasswordThread[] = [];
  readonly #busy = new Set<PasswordThread>();
  #isClosed = false;

  /** @param cost 4 to 31: each more doubles the time */
  constructor(cost: number) {
    this.#cost = cost;
  }

  /**
   * A hash of `password` with a salt of its own.
   * @throws ApiError passwordTooLong; canceled when `waiter` has gone before its turn
   */
  async hash(password: string, waiter?: Waiter): Promise<string> {
    if (Buffer.byteLength(password) > authLimits.passwordBytesMax)
      throw apiError("passwordTooLong");
    const job = { kind: "hash", password, cost: this.#cost } as const;
    return asWrittenByGo(String(await this.#runQueued(job, waiter)));
  }

  /**
   * Whether `password` matches `hashed`; false if `hashed` is not a valid hash.
   * @throws ApiError canceled when `waiter` has gone before its turn
   */
  async matches(password: string, hashed: Uint8Array, waiter?: Waiter): Promise<boolean> {
    // The library reads a hash from a string only when it is well-formed.
    const text = Buffer.from(hashed).toString("latin1");
    return (await this.#runQueued({ kind: "matches", password, hashed: text }, waiter)) === true;
  }

  /** Ends the threads. What is under way or waits fails. */
  close(): void {
    this.#isClosed = true;
    for (const thread of [...this.#busy, ...this.#idle.splice(0)]) thread.end();
  }

  /** @throws ApiError tooManyRequests | stopped; status UNKNOWN when no thread is available */
  async #runQueued(job: PasswordJob, waiter: Waiter | undefined): Promise<string | boolean> {
    if (this.#semaphore.queueLength >= authLimits.passwordsWaitingMax)
      throw apiError("tooManyRequests");
    const result = await this.#semaphore.run(() => this.#work(job), waiter);
    if (result === undefined) throw apiError("canceled");
    return result;
  }

  async #work(job: PasswordJob): Promise<string | boolean> {
    if (this.#isClosed) throw apiError("stopped");
    let thread = this.#idle.pop();
    try {
      thread ??= new PasswordThread();
      this.#busy.add(thread);
      return await thread.ask(job);
    } catch (error) {
      if (this.#isClosed) throw apiError("stopped");
      throw new ApiError(Status.UNKNOWN, messageOf(error), { cause: error });
    } finally {
      if (thread !== undefined) {
        this.#busy.delete(thread);
        if (!thread.isGone) this.#idle.push(thread);
      }
    }
  }
}

/** Hashes on the spot. */
export function hashNow(password: string): string {
  try {
    return asWrittenByGo(bcrypt().hashSync(password, authLimits.bcryptCost));
  } catch (error) {
    throw withLoadCause(error);
  }
}

/** The two names stand for the same algorithm; etcd writes the older one. */
function asWrittenByGo(hashed: string): string {
  return hashed.replace(/^\$2b\$/, "$2a$");
}
