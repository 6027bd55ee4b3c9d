// The URLs of --post and --get.

import { maskSecrets } from '@tsq/daemon'

/**
 * Stands for the body while the template is parsed as a URL. Plain letters and digits that no real URL contains.
 */
const MARK = 'nsq0body0goes0here'

/**
 * Parses the URL of `--post`.
 *
 * @throws {Error} if it is invalid.
 */
export function parsePostUrl(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || (url.protocol !== 'http:' && url.protocol !== 'https:')) {
    throw new Error(
      `invalid POST address ${JSON.stringify(maskSecrets(text))} - must be an http or https URL`,
    )
  }
  return url
}

/** A URL of `--get`, with a placeholder for the message in its path or query. */
export class UrlTemplate {
  readonly #base: URL
  readonly #before: string
  readonly #after: string

  /**
   * @param text contains `%s` once, for the body, and `%%` for a percent sign.
   * @throws {Error} if it is invalid.
   */
  static parse(text: string): UrlTemplate {
    if (text.replaceAll('%%', '').split('%s').length !== 2) {
      throw new Error('invalid GET address - must be a printf string')
    }
    // Other percent signs keep their meaning in a URL.
    const marked = text.replaceAll(/%%|%s/g, (verb) => (verb === '%%' ? '%' : MARK))
    const base = URL.canParse(marked) ? new URL(marked) : undefined
    if (base === undefined || (base.protocol !== 'http:' && base.protocol !== 'https:')) {
      throw new Error(
        `invalid GET address ${JSON.stringify(maskSecrets(text))} - must be an http or https URL`,
      )
    }
    const [before, after] = `${base.pathname}${base.search}`.split(MARK)
    if (before === undefined || after === undefined) {
      const reason = 'the %s must be in the path or the query'
      throw new Error(`invalid GET address ${JSON.stringify(maskSecrets(text))} - ${reason}`)
    }
    return new UrlTemplate(base, before, after)
  }

  private constructor(base: URL, before: string, after: string) {
    this.#base = base
    this.#before = before
    this.#after = after
  }

  /** Scheme, host and credentials. */
  get base(): URL {
    return this.#base
  }

  /** The path and query with the body filled in. */
  pathWith(body: Uint8Array): string {
    return `${this.#before}${queryEscape(body)}${this.#after}`
  }
}

const ESCAPED = Array.from({ length: 256 }, (_, byte) => {
  const char = String.fromCharCode(byte)
  if (/[A-Za-z0-9_.~-]/.test(char)) return char
  return char === ' ' ? '+' : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`
})

/** Escapes bytes for a query: a space becomes `+`, everything but letters, digits and `-_.~` a percent escape. */
export function queryEscape(bytes: Uint8Array): string {
  let text = ''
  for (const byte of bytes) text += ESCAPED[byte] ?? ''
  return text
}
