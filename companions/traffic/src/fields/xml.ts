// Finds the texts and attributes of an XML document. The document stays as it is, apart from the values that are replaced.

import { Tokenizer } from 'htmlparser2'

import { isSecretName } from './names.ts'

const MAX_DEPTH = 100
/** These attributes say how to read an element, so a server needs them even on a secret one. */
const DECLARATION = /^xmlns(?::|$)|(?:^|:)(?:type|nil|encodingType)$/i

interface Range {
  readonly from: number
  readonly to: number
}

/** The range of an attribute begins after its name, and includes the quotes. */
export interface XmlValue extends Range {
  /** The names from the root to its element or attribute, without their prefixes. */
  readonly path: readonly string[]
  /** Decoded, and without the white space around it. Never empty. */
  readonly value: string
  readonly isAttribute: boolean
  /** Whether it has a secret's name, or is inside an element that has one. */
  readonly isSecret: boolean
}

export interface XmlDocument {
  readonly values: readonly XmlValue[]
  /** Without the elements and attributes that have a secret's name. It may still have a secret in another form. */
  readonly rest: string
}

export function isXml(text: string, contentType: string): boolean {
  return /xml/i.test(contentType) || text.startsWith('<?xml')
}

/** Returns undefined unless it is well-formed, and each secret element holds only texts and elements. */
export function readXml(xml: string): XmlDocument | undefined {
  const reader = new XmlReader(xml)
  const tokenizer = new Tokenizer({ xmlMode: true }, reader)
  tokenizer.write(xml)
  tokenizer.end()
  if (!reader.isUnderstood) return undefined
  return { values: reader.values, rest: replaced(xml, reader.secrets, () => ' ') }
}

/** @param edit returns the new value, or undefined to keep it */
export function editXml(
  xml: string,
  values: readonly XmlValue[],
  edit: (value: XmlValue) => string | undefined,
): string {
  return replaced(xml, values, (one) => {
    const value = edit(one)?.replace(/[&<>]/g, (char) => ENTITIES[char]!)
    return value !== undefined && one.isAttribute ? `="${value.replaceAll('"', '&quot;')}"` : value
  })
}

const ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' }

function replaced<R extends Range>(
  text: string,
  ranges: readonly R[],
  replace: (range: R) => string | undefined,
): string {
  let [result, copied] = ['', 0]
  for (const range of ranges) {
    const value = replace(range)
    if (value === undefined) continue
    result += text.slice(copied, range.from) + value
    copied = range.to
  }
  return result + text.slice(copied)
}

/** The callbacks of the tokenizer. The offsets of a name leave out the `<` or `</` before it. */
class XmlReader {
  readonly values: XmlValue[] = []
  /** The outermost elements and the attributes that have a secret's name. */
  readonly secrets: Range[] = []
  isUnderstood = true
  readonly #xml: string
  readonly #open: string[] = []
  /** The outermost secret element that is open. */
  #secret: { readonly from: number; readonly depth: number } | undefined
  /** The text or the attribute's value so far, and where it began. */
  #value = ''
  #from = 0
  #attribute = ''

  constructor(xml: string) {
    this.#xml = xml
  }

  onopentagname(start: number, end: number): void {
    this.#endValue(start - 1)
    const name = localName(this.#xml.slice(start, end))
    if (isSecretName(name)) this.#secret ??= { from: start - 1, depth: this.#open.length }
    if (this.#open.length === MAX_DEPTH) this.isUnderstood = false
    else this.#open.push(name)
  }

  onattribname(start: number, end: number): void {
    this.#attribute = this.#xml.slice(start, end)
    this.#from = end
  }

  onattribdata(start: number, end: number): void {
    this.ontext(start, end)
  }

  onattribentity(code: number): void {
    this.ontextentity(code)
  }

  onattribend(_quote: unknown, end: number): void {
    if (DECLARATION.test(this.#attribute)) {
      this.#value = ''
      return
    }
    const name = localName(this.#attribute)
    if (this.#secret === undefined && isSecretName(name))
      this.secrets.push({ from: this.#from - this.#attribute.length, to: end })
    this.#endValue(end, name)
  }

  onopentagend(end: number): void {
    this.#from = end + 1
  }

  onselfclosingtag(end: number): void {
    this.#endElement(end + 1)
  }

  onclosetag(start: number, end: number): void {
    const last = this.#xml.indexOf('>', end)
    const name = localName(this.#xml.slice(start, last).trimEnd())
    if (last === -1 || name !== this.#open.at(-1)) this.isUnderstood = false
    this.#endValue(start - 2)
    this.#endElement(last + 1)
  }

  ontext(start: number, end: number): void {
    this.#value += this.#xml.slice(start, end)
  }

  ontextentity(code: number): void {
    this.#value += String.fromCodePoint(code)
  }

  oncdata(start: number, end: number, closingChars: number): void {
    this.ontext(start, end - closingChars)
  }

  oncomment(): void {
    if (this.#secret !== undefined) this.isUnderstood = false
  }

  onprocessinginstruction(): void {
    this.oncomment()
  }

  /** An entity could hold the value of a secret element. */
  ondeclaration(start: number, end: number): void {
    if (this.#xml.slice(start, end).includes('ENTITY')) this.isUnderstood = false
    this.oncomment()
  }

  onend(): void {
    if (this.#open.length > 0) this.isUnderstood = false
  }

  #endValue(to: number, attribute?: string): void {
    const value = this.#value.trim()
    this.#value = ''
    if (value === '' || this.#open.length === 0) return
    const isAttribute = attribute !== undefined
    const path = isAttribute ? [...this.#open, attribute] : [...this.#open]
    const isSecret = this.#secret !== undefined || (isAttribute && isSecretName(attribute))
    this.values.push({ from: this.#from, to, path, value, isAttribute, isSecret })
  }

  #endElement(to: number): void {
    this.#open.pop()
    this.#from = to
    if (this.#secret?.depth !== this.#open.length) return
    this.secrets.push({ from: this.#secret.from, to })
    this.#secret = undefined
  }
}

function localName(name: string): string {
  return name.slice(name.indexOf(':') + 1)
}
