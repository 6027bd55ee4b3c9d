// Compares two pages by their elements, attributes and texts. Comments, the order of attributes, quoting and
// insignificant white space do not count.

import { Parser } from 'htmlparser2'

import { type Change, changesBetween } from './changes.ts'

const MAX_DEPTH = 512
const MAX_NODES = 500_000
const SELECTOR_STEPS = 3
const PREFORMATTED = /^(?:pre|textarea)$/

interface Element {
  readonly name: string
  readonly attributes: Readonly<Record<string, string>>
  readonly parent: Element | undefined
  readonly depth: number
  readonly keepsSpace: boolean
}

/** The start or the end of an element, one of its attributes, or a text in it. */
interface Node {
  readonly element: Element
  /** Two nodes of one kind can be the same node with another value. */
  readonly kind: string
  readonly attribute: string | undefined
  readonly text: string
}

export interface PageDifference {
  /** Such as `div#main > p.note` or `a[href]`. */
  readonly selector: string
  /** The ids and classes of the element and its ancestors. */
  readonly names: readonly string[]
  /** The position in the recorded page. */
  readonly key: string
  /** Undefined for markup that only the other page has. */
  readonly recorded: string | undefined
  readonly replayed: string | undefined
}

/** @throws {RangeError} if a page is too large or nested too deeply */
export function pageDifferences(recorded: string, replayed: string): PageDifference[] {
  const [nodes, others] = [nodesOf(recorded), nodesOf(replayed)]
  const found: PageDifference[] = []
  const add = ({ from, to, otherFrom, otherTo }: Change): void => {
    const [one, other] = [nodes.slice(from, to), others.slice(otherFrom, otherTo)]
    const [before, after] = [markupOf(one), markupOf(other)]
    if (before === after) return
    const all = [...one, ...other]
    const outermost = all.reduce((best, node) =>
      node.element.depth < best.element.depth ? node : best,
    )
    const names = namesOf(outermost.element)
    found.push({
      selector: selectorOf(outermost),
      names,
      key: `${from}-${to}`,
      recorded: before,
      replayed: after,
    })
  }
  const pairUp = (from: number, to: number, shift: number): void => {
    for (let at = from; at < to; at++)
      if (nodes[at]!.text !== others[at + shift]!.text)
        add({ from: at, to: at + 1, otherFrom: at + shift, otherTo: at + shift + 1 })
  }
  if (nodes.length === others.length && nodes.every(({ kind }, i) => kind === others[i]!.kind)) {
    pairUp(0, nodes.length, 0)
    return found
  }
  // Equal nodes align the pages. Between them, nodes of the same kind are paired.
  for (const gap of changesBetween(nodes.map(contentOf), others.map(contentOf))) {
    const kinds = nodes.slice(gap.from, gap.to).map(({ kind }) => kind)
    const otherKinds = others.slice(gap.otherFrom, gap.otherTo).map(({ kind }) => kind)
    let at = gap.from
    for (const inner of changesBetween(kinds, otherKinds)) {
      const [from, otherFrom] = [gap.from + inner.from, gap.otherFrom + inner.otherFrom]
      pairUp(at, from, otherFrom - from)
      at = gap.from + inner.to
      add({ from, to: at, otherFrom, otherTo: gap.otherFrom + inner.otherTo })
    }
    pairUp(at, gap.to, gap.otherTo - gap.to)
  }
  return found
}

function contentOf({ kind, text }: Node): string {
  return `${kind} ${text}`
}

function nodesOf(html: string): Node[] {
  const nodes: Node[] = []
  let element: Element = {
    name: 'page',
    attributes: {},
    parent: undefined,
    depth: 0,
    keepsSpace: false,
  }
  let pending = ''
  const add = (kind: string, text: string, attribute?: string): void => {
    if (nodes.length === MAX_NODES || element.depth > MAX_DEPTH)
      throw new RangeError('page too large')
    nodes.push({ element, kind: `${kind} ${element.name}`, attribute, text })
  }
  const endText = (): void => {
    const text = element.keepsSpace ? pending : pending.replace(/[ \t\r\n]+/g, ' ').trim()
    if (text !== '') add('text', text)
    pending = ''
  }
  new Parser({
    onopentag(name, attributes) {
      endText()
      const keepsSpace = element.keepsSpace || PREFORMATTED.test(name)
      element = { name, attributes, parent: element, depth: element.depth + 1, keepsSpace }
      add('start', `<${name}>`)
      for (const key of Object.keys(attributes).toSorted())
        add(`@${key}`, `${key}="${attributes[key]}"`, key)
    },
    onclosetag(name) {
      endText()
      add('end', `</${name}>`)
      element = element.parent ?? element
    },
    onprocessinginstruction: (_, data) => add('declaration', `<${data.toLowerCase()}>`),
    ontext: (text) => void (pending += text),
    onend: endText,
  }).end(html)
  return nodes
}

/** Texts come first, because a report shows only the start. */
function markupOf(nodes: readonly Node[]): string | undefined {
  if (nodes.length < 2) return nodes[0]?.text
  const isText = ({ kind }: Node): number => Number(kind.startsWith('text '))
  return nodes
    .toSorted((one, other) => isText(other) - isText(one))
    .map(({ text }) => text)
    .join(' ')
}

/** Numbers become `*`, so that the rows of a list are reported together. */
function selectorOf({ element, attribute }: Node): string {
  const steps: string[] = []
  for (let at = element; at.parent !== undefined && steps.length < SELECTOR_STEPS; at = at.parent) {
    const { id, class: classes = '' } = at.attributes
    const [first] = classes.trim().split(/\s+/, 1)
    const suffix = id ? `#${id}` : first ? `.${first}` : ''
    steps.unshift(at.name + suffix.replace(/\d[\da-f]*/g, '*').slice(0, 28))
    if (id) break
  }
  return (steps.join(' > ') || 'page') + (attribute === undefined ? '' : `[${attribute}]`)
}

function namesOf(element: Element): string[] {
  const names: string[] = []
  for (let at = element; at.parent !== undefined; at = at.parent)
    names.push(
      ...(`${at.attributes['id'] ?? ''} ${at.attributes['class'] ?? ''}`.match(/\S+/g) ?? []),
    )
  return names
}
