/** Calls `make` once for each key, so that the tests of a file share what takes long to set up. */
export function onceEach<Key, Made>(make: (key: Key) => Made): (key: Key) => Made {
  const made = new Map<Key, Made>();
  return (key) => made.getOrInsertComputed(key, make);
}
