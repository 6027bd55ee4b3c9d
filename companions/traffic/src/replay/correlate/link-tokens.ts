// Finds the token of a link in the target's response by the link's other parameters. The rows of a list may be in
// another order there, and the token of `?post=7&nonce=…` is valid only for that post.

import { type Field, pathOfName } from '../../fields/field.ts'

const MAX_QUERY_CHARS = 1_024

type Translate = (field: Field) => string | undefined

export class LinkTokens {
  /** Undefined where several links have the same other parameters. */
  readonly #replayed = new Map<string, Field | undefined>()

  constructor(replayed: Iterable<Field>) {
    for (const field of replayed) {
      const identity = identityOf(field, () => undefined)
      if (identity !== undefined)
        this.#replayed.set(identity, this.#replayed.has(identity) ? undefined : field)
    }
  }

  /** @param translate returns the target's value for another parameter of the recorded link */
  counterpartOf(recorded: Field, translate: Translate): Field | undefined {
    return this.#replayed.get(identityOf(recorded, translate) ?? '')
  }
}

function identityOf(
  { kind, name: own, owner, place }: Field,
  translate: Translate,
): string | undefined {
  if (kind !== 'query' || owner?.includes('&') !== true || owner.length > MAX_QUERY_CHARS)
    return undefined
  const others = [...new URLSearchParams(owner)].map(([name, value]) =>
    name === own
      ? name
      : `${name}=${translate({ kind, place, name, path: pathOfName(name), value }) ?? value}`,
  )
  return `${place.replace(/#\d+$|\[\d+\]/g, '')} ${others.join('&')}`
}
