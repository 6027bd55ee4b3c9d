// The start tags of a page that can hold a field, with their offsets, so that all other bytes can stay as they are.

import { QuoteType, Tokenizer } from 'htmlparser2'

const NAMES = 'input|meta|form|a|link|img|script|style|iframe'
const NAME = new RegExp(`^(?:${NAMES})$`)
const START = new RegExp(`<(?:${NAMES})[\\s/>]`, 'gi')

export interface Attribute {
  /** With its entities decoded. */
  readonly value: string
  /** From the end of its name to the end of its value, including the quotes. */
  readonly from: number
  readonly to: number
}

export interface Tag {
  readonly name: string
  readonly attributes: Map<string, Attribute>
  readonly from: number
  readonly to: number
  /** Whether it is only text to a browser: in a comment, a script or an attribute. It can still hold a secret. */
  readonly isInert: boolean
}

/** In the order of the page. */
export function* tagsIn(html: string): Generator<Tag> {
  let at = 0
  for (const tag of tokenized(html, 0, false)) {
    yield* inertTagsIn(html.slice(at, tag.from), at)
    yield tag
    at = tag.to
  }
  yield* inertTagsIn(html.slice(at), at)
}

/** Each is read by itself, because the text around it is not HTML. */
function inertTagsIn(text: string, offset: number): Tag[] {
  const starts = Array.from(text.matchAll(START), ({ index }) => index)
  return starts.flatMap((from, i) =>
    tokenized(text.slice(from, starts[i + 1]), offset + from, true),
  )
}

function skip(): void {}

function tokenized(html: string, offset: number, isInert: boolean): Tag[] {
  const tags: Tag[] = []
  let [name, from, attribute, attributeEnd, value] = ['', 0, '', 0, '']
  let attributes: Tag['attributes'] | undefined
  const endTag = (end: number): void => {
    if (attributes !== undefined)
      tags.push({ name, attributes, from, to: offset + end + 1, isInert })
    attributes = undefined
  }
  const tokenizer = new Tokenizer(
    {},
    {
      onopentagname(start, end) {
        name = html.slice(start, end).toLowerCase()
        from = offset + start - 1
        attributes = NAME.test(name) ? new Map() : undefined
      },
      onattribname(start, end) {
        attribute = html.slice(start, end).toLowerCase()
        attributeEnd = offset + end
        value = ''
      },
      onattribdata: (start, end) => void (value += html.slice(start, end)),
      onattribentity: (code) => void (value += String.fromCodePoint(code)),
      onattribend(quote, end) {
        if (quote !== QuoteType.NoValue && attributes?.has(attribute) === false)
          attributes.set(attribute, { value, from: attributeEnd, to: offset + end })
      },
      onopentagend: endTag,
      onselfclosingtag: endTag,
      // A truncated page may end inside a tag.
      onend: () => endTag(html.length - 1),
      oncdata: skip,
      onclosetag: skip,
      oncomment: skip,
      ondeclaration: skip,
      onprocessinginstruction: skip,
      ontext: skip,
      ontextentity: skip,
    },
  )
  tokenizer.write(html)
  tokenizer.end()
  return tags
}
