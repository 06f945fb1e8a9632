/** Runs asynchronous tasks one at a time, in call order. */
export class TaskQueue {
  #last: Promise<unknown> = Promise.resolve();

  /** Runs `task` once all earlier tasks have settled. Its error goes only to this caller. */
  run<Result>(task: () => Result | Promise<Result>): Promise<Result> {
    const result = this.#last.then(task);
    this.#last = result.catch(() => {});
    return result;
  }

  /** Resolves when the tasks queued so far have settled. */
  async settled(): Promise<void> {
    await this.#last;
  }
}
