interface Node<Value> {
  /** By the next byte. */
  readonly children: (Node<Value> | undefined)[];
  /** The values of this prefix and of all shorter ones. */
  values: readonly Value[];
}

/** Finds the prefixes that a key begins with. A lookup allocates nothing. */
export class PrefixTrie<Value extends { readonly prefix: string }> {
  readonly #root: Node<Value> = { children: [], values: [] };

  /** @param values their prefixes are distinct latin1 strings */
  constructor(values: readonly Value[]) {
    for (const value of values.toSorted((a, b) => a.prefix.length - b.prefix.length)) {
      let node = this.#root;
      for (const character of value.prefix) {
        node = node.children[character.charCodeAt(0)] ??= { children: [], values: node.values };
      }
      node.values = [...node.values, value];
    }
  }

  /** The values whose prefixes the key begins with, the shortest prefix first. */
  of(key: Uint8Array | string): readonly Value[] {
    let node = this.#root;
    for (let i = 0; i < key.length; i++) {
      const child = node.children[typeof key === "string" ? key.charCodeAt(i) : key[i]!];
      if (child === undefined) break;
      node = child;
    }
    return node.values;
  }
}
