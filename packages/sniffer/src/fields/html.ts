// Finds the values in a page that its next request may carry. It is a scan for a few tags, not a parser: the page
// must stay as it is, byte for byte, apart from the values that are replaced.

import { isSecretName } from './names.ts'

const TAG =
  /<(input|meta|form|a|link|img|script|style|iframe)(?=[\s/>])((?:"[^"]*"|'[^']*'|[^'"<>]){0,4096})>/gi
const ATTRIBUTE = /([^\s"'=/]+)(?:(\s*=\s*)(?:"([^"]*)"|'([^']*)'|([^\s"']+)))?/g
/** `name = "value"` or `"name": "value"`, in a script or an attribute. */
const ASSIGNMENT =
  /(?<![\w-])([\w-]{3,64})(["']?\s{0,9}[:=]\s{0,9}(["']))([\w+/=.:~|%*-]{3,8192})(?=\3)/g
const ENTITY = /&(?:#(\d{1,7})|#x([\da-f]{1,6})|(amp|lt|gt|quot|apos));/gi
const NAMED: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }
const MAX_LINK_CHARS = 300

export interface PageEditor {
  /** Each returns the new value, or undefined to keep it. */
  input(name: string, value: string, isHidden: boolean, action: string): string | undefined
  /** @param label the text of a link, or the name of any other tag */
  url(label: string, url: string): string | undefined
}

export function editHtml(html: string, editor: PageEditor): string {
  let action = ''
  const edited = html.replace(TAG, (all: string, given: string, rest: string, at: number) => {
    const tag = given.toLowerCase()
    const attributes = attributesIn(rest)
    const edit = (name: string, change: (value: string) => string | undefined): string => {
      const old = attributes.get(name)
      const value = old && change(old.value)
      if (old === undefined || value === undefined) return all
      return `<${given}${rest.slice(0, old.from)}"${escaped(value)}"${rest.slice(old.to)}>`
    }
    if (tag === 'input' || tag === 'meta') {
      const name = (attributes.get('name') ?? attributes.get('id'))?.value
      if (name === undefined) return all
      if (tag === 'meta')
        return isSecretName(name) ? edit('content', (v) => editor.input(name, v, true, '')) : all
      const isHidden = attributes.get('type')?.value.toLowerCase() === 'hidden'
      return edit('value', (value) => editor.input(name, value, isHidden, action))
    }
    if (tag === 'form') action = attributes.get('action')?.value ?? ''
    const label = tag === 'a' ? linkText(html, at + all.length) : tag
    const name = ['action', 'href', 'src'].find((one) => attributes.has(one)) ?? ''
    return edit(name, (url) => editor.url(label, url))
  })
  return edited.replace(ASSIGNMENT, (all, name: string, between: string, _, value: string) => {
    const changed = isSecretName(name) ? editor.input(name, value, true, '') : undefined
    return changed === undefined ? all : name + between + escaped(changed)
  })
}

interface Attribute {
  readonly value: string
  /** Where the value is, with its quotes. */
  readonly from: number
  readonly to: number
}

function attributesIn(text: string): Map<string, Attribute> {
  const attributes = new Map<string, Attribute>()
  for (const match of text.matchAll(ATTRIBUTE)) {
    const [all, name = '', equals, double, single, bare] = match
    if (equals === undefined || attributes.has(name.toLowerCase())) continue
    attributes.set(name.toLowerCase(), {
      value: unescaped(double ?? single ?? bare!),
      from: match.index + name.length + equals.length,
      to: match.index + all.length,
    })
  }
  return attributes
}

function linkText(html: string, from: number): string {
  const [inner = ''] = html.slice(from, from + MAX_LINK_CHARS).split(/<\/a>/i, 1)
  return inner.replace(/<[^>]*>?|\s+/g, ' ').trim()
}

function unescaped(text: string): string {
  return text.replace(ENTITY, (all, decimal?: string, hex?: string, name?: string) => {
    if (name !== undefined) return NAMED[name.toLowerCase()]!
    const code = decimal === undefined ? Number.parseInt(hex!, 16) : Number(decimal)
    return code <= 0x10ffff ? String.fromCodePoint(code) : all
  })
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replace(/["'<>]/g, (one) => `&#${one.charCodeAt(0)};`)
}
