/** Many processes or megabytes each. check-engine.slow.test.ts runs them for shipped engines. */
export declare const COSTLY: RegExp;
/**
 * The conformance kit with one series of kills, which is quick enough for each change. A built-in
 * engine must also earn no note.
 * @param knownNote matches the only note that this engine may earn
 */
export declare function testKit(engine: string, knownNote?: RegExp): void;
