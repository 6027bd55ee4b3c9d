// Compares two pages by their elements, attributes and texts. Comments, the order of attributes, quoting and
// insignificant white space do not count.

import { Parser } from 'htmlparser2'

import { type Change, changesBetween } from './changes.ts'
import { type Element, selectorOf } from './selectors.ts'

const MAX_DEPTH = 512
const MAX_NODES = 500_000
const PREFORMATTED = /^(?:pre|textarea)$/
const TEXT = '#text'

/** An element, or a text in one. */
interface Node extends Element {
  readonly parent: Node | undefined
  readonly children: Node[]
  readonly text: string
  /** Its position in the page. */
  readonly index: number
  readonly depth: number
  readonly keepsSpace: boolean
  /** Equal for nodes with equal content, in either page. */
  content: string
}

export interface PageDifference {
  /** Such as `div#main > p.note` or `a[href]`. */
  readonly selector: string
  readonly element: Element
  readonly attribute: string | undefined
  /** The position in the recorded page. */
  readonly key: string
  /** Undefined for markup that only the other page has. */
  readonly recorded: string | undefined
  readonly replayed: string | undefined
}

/** Children are paired by the first of these that they have in common. */
const LIKENESSES: readonly ((node: Node) => string)[] = [
  ({ content }) => content,
  ({ name, attributes, children }) =>
    `${name} ${attributes['id']} ${attributes['class']} ${children[0]?.content}`,
  ({ name, attributes }) => `${name} ${attributes['id']} ${attributes['class']}`,
  ({ name }) => name,
]

/** @throws {RangeError} if a page is too large or nested too deeply */
export function pageDifferences(recorded: string, replayed: string): PageDifference[] {
  const contents = new Map<string, string>()
  const found: PageDifference[] = []
  compareNodes(treeOf(recorded, contents), treeOf(replayed, contents), found)
  return found
}

/** In the order of the page. @throws {RangeError} as {@link pageDifferences} does */
export function elementsOf(html: string): Element[] {
  const found: Element[] = []
  const visit = ({ children }: Node): void => {
    for (const child of children) {
      if (child.name !== TEXT) found.push(child)
      visit(child)
    }
  }
  visit(treeOf(html, new Map()))
  return found
}

function compareNodes(one: Node, other: Node, found: PageDifference[]): void {
  if (one.content === other.content) return
  if (one.name === TEXT) {
    found.push(differenceAt(one, `${one.index}`, one.text, other.text))
    return
  }
  for (const name of Object.keys({ ...one.attributes, ...other.attributes }).toSorted()) {
    const [before, after] = [one, other].map(({ attributes }) =>
      Object.hasOwn(attributes, name) ? `${name}="${attributes[name]}"` : undefined,
    )
    if (before !== after) found.push(differenceAt(one, `${one.index} ${name}`, before, after, name))
  }
  const all = { from: 0, to: one.children.length, otherFrom: 0, otherTo: other.children.length }
  compareChildren(one, other, all, 0, found)
}

function compareChildren(
  one: Node,
  other: Node,
  range: Change,
  level: number,
  found: PageDifference[],
): void {
  const nodes = one.children.slice(range.from, range.to)
  const others = other.children.slice(range.otherFrom, range.otherTo)
  const likeness = LIKENESSES[level]
  if (likeness === undefined || nodes.length === 0 || others.length === 0) {
    for (const node of nodes)
      found.push(differenceAt(node, `${node.index}`, markupOf(node), undefined))
    for (const [i, node] of others.entries())
      found.push(differenceAt(node, `${one.index} +${range.from} ${i}`, undefined, markupOf(node)))
    return
  }
  let [at, otherAt] = [0, 0]
  const pairUp = (to: number): void => {
    while (at < to) compareNodes(nodes[at++]!, others[otherAt++]!, found)
  }
  // Cells of a row that has kept its shape stay in their columns, whatever values they share.
  const isSameShape =
    nodes.length === others.length &&
    nodes.every((node, i) => LIKENESSES[2]!(node) === LIKENESSES[2]!(others[i]!)) &&
    nodes.every(({ children }) => children.length < 2)
  for (const gap of isSameShape ? [] : changesBetween(nodes.map(likeness), others.map(likeness))) {
    pairUp(gap.from)
    const inner = {
      from: range.from + gap.from,
      to: range.from + gap.to,
      otherFrom: range.otherFrom + gap.otherFrom,
      otherTo: range.otherFrom + gap.otherTo,
    }
    compareChildren(one, other, inner, level + 1, found)
    ;[at, otherAt] = [gap.to, gap.otherTo]
  }
  pairUp(nodes.length)
}

function differenceAt(
  node: Node,
  key: string,
  recorded: string | undefined,
  replayed: string | undefined,
  attribute?: string,
): PageDifference {
  const element = node.name === TEXT ? node.parent! : node
  return { selector: selectorOf(element, attribute), element, attribute, key, recorded, replayed }
}

/** @param contents gives a short name to each distinct content */
function treeOf(html: string, contents: Map<string, string>): Node {
  let count = 0
  const nodeIn = (parent: Node | undefined, name: string, attributes = {}, text = ''): Node => {
    const depth = (parent?.depth ?? -1) + 1
    if (count >= MAX_NODES || depth > MAX_DEPTH) throw new RangeError('page too large')
    const keepsSpace = parent?.keepsSpace === true || PREFORMATTED.test(name)
    const index = count++
    const node = { name, attributes, parent, text, index, depth, keepsSpace, content: '' }
    const made = { ...node, children: [] }
    parent?.children.push(made)
    return made
  }
  const close = (node: Node): void => {
    const attributes = Object.keys(node.attributes)
      .toSorted()
      .map((name) => [name, node.attributes[name]])
    const children = node.children.map(({ content }) => content)
    const whole = JSON.stringify([node.name, attributes, node.text, children])
    if (!contents.has(whole)) contents.set(whole, `${contents.size}`)
    node.content = contents.get(whole)!
  }
  let element = nodeIn(undefined, 'page')
  let pending = ''
  const endText = (): void => {
    const text = element.keepsSpace ? pending : pending.replace(/[ \t\r\n]+/g, ' ').trim()
    if (text !== '') close(nodeIn(element, TEXT, {}, text))
    pending = ''
  }
  new Parser({
    onopentag(name, attributes) {
      endText()
      element = nodeIn(element, name, attributes)
    },
    onclosetag() {
      endText()
      close(element)
      element = element.parent ?? element
    },
    onprocessinginstruction: (_, data) =>
      close(nodeIn(element, TEXT, {}, `<${data.toLowerCase()}>`)),
    ontext: (text) => void (pending += text),
    onend: endText,
  }).end(html)
  for (; element.parent !== undefined; element = element.parent) close(element)
  close(element)
  return element
}

/** Texts come first, because a report shows only the start. */
function markupOf(root: Node): string {
  const [texts, tags]: [string[], string[]] = [[], []]
  const visit = ({ name, attributes, children, text }: Node): void => {
    if (name === TEXT) {
      texts.push(text)
      return
    }
    tags.push(`<${name}>`)
    for (const key of Object.keys(attributes).toSorted()) tags.push(`${key}="${attributes[key]}"`)
    for (const child of children) visit(child)
    tags.push(`</${name}>`)
  }
  visit(root)
  return [...texts, ...tags].join(' ')
}
