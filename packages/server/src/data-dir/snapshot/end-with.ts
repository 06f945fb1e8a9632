/**
 * Passes the chunks on, and runs `end` once when they are exhausted, fail or are abandoned, even
 * before the first one. A generator function would not do: its cleanup doesn't run when it never
 * began.
 * @param end gets the error with which they failed, if they did
 */
export function endWith(
  chunks: AsyncGenerator<Buffer, void, undefined>,
  end: End,
): AsyncGenerator<Buffer, void, undefined> {
  return new EndedChunks(chunks, end);
}

type End = (failure?: unknown) => Promise<void>;

class EndedChunks implements AsyncGenerator<Buffer, void, undefined> {
  readonly #chunks: AsyncGenerator<Buffer, void, undefined>;
  #end: End | undefined;

  constructor(chunks: AsyncGenerator<Buffer, void, undefined>, end: End) {
    this.#chunks = chunks;
    this.#end = end;
  }

  next(): Promise<IteratorResult<Buffer, void>> {
    return this.#watch(this.#chunks.next());
  }

  return(): Promise<IteratorResult<Buffer, void>> {
    return this.#watch(this.#chunks.return());
  }

  throw(error: unknown): Promise<IteratorResult<Buffer, void>> {
    return this.#watch(this.#chunks.throw(error));
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  async #watch(step: Promise<IteratorResult<Buffer, void>>): Promise<IteratorResult<Buffer, void>> {
    let isOver = true;
    let failure: unknown;
    try {
      const result = await step;
      isOver = result.done === true;
      return result;
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      if (isOver) {
        const end = this.#end;
        this.#end = undefined;
        await end?.(failure);
      }
    }
  }
}
