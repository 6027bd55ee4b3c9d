// Finds the words of a text that look generated, so that a recording's report can say where they are.

import { isUuid, looksGenerated } from '../fields/names.ts'
import { RecentMap } from '../fields/recent-map.ts'

const REMEMBERED_BYTES = 4 << 20
/** An embedded file, an integrity hash and the boundary of a multipart body are no words. */
const WORD = /data:[\w/+.-]+;base64,[^"')\s]*|sha\d{3}-[\w+/]+|^--\S+|([\w-]{16,})/gm
/** A UUID is usually a public id. In a link, it may be all that its holder needs. */
const SECRET_LINK = /hook|invit|share|subscribe|secret|token/i
const MAX_LINK_CHARS = 200

export class GeneratedWords {
  readonly #seen = new RecentMap<true>(REMEMBERED_BYTES)

  /** For a value that is named already, or is public. */
  skip(value: string): void {
    if (isUuid(value)) this.#seen.set(value, true)
    else if (value.length >= 16 && value.length <= 512) this.hasNew(value)
  }

  /** Whether the text has such a word that no earlier text had. */
  hasNew(text: string): boolean {
    let hasNew = false
    for (const { 1: word, index } of text.matchAll(WORD)) {
      if (word === undefined) continue
      const key = looksGenerated(word) ? word : keyInLink(word, text, index)
      if (key === undefined || this.#seen.get(key)) continue
      this.#seen.set(key, true)
      hasNew = true
    }
    return hasNew
  }
}

/**
 * Returns undefined unless the word is a UUID in a link that may be secret: one such as a webhook's, or an absolute one. For
 * the latter, the key is that of a public id, which is then skipped.
 */
function keyInLink(word: string, text: string, at: number): string | undefined {
  if (!isUuid(word)) return undefined
  const link = text
    .slice(Math.max(0, at - MAX_LINK_CHARS), at)
    .split(/[\s"'<>]/)
    .at(-1)!
  if (link.includes('/') && SECRET_LINK.test(link)) return `link ${word}`
  return /^\W?https?:/i.test(link) ? word : undefined
}
