// Converts the parse trees of jsep and mathjs to a `Tree`.

import jsep, { type Expression as JsepNode } from 'jsep'
import { evaluate, parse, type MathNode } from 'mathjs'

import type { Order } from './orders.ts'
import { type Tree, walk } from './trees.ts'

jsep.removeBinaryOp('^')
jsep.addBinaryOp('^', 11, true)

function fromJsep(node: JsepNode): Tree {
  const at = (key: string): Tree => fromJsep(node[key] as JsepNode)
  switch (node.type) {
    case 'Literal':
      return typeof node['value'] === 'number' ? node['value'] : (node['raw'] as string)
    case 'Identifier':
      return node['name'] as string
    case 'MemberExpression':
      return `${at('object') as string}.${at('property') as string}`
    case 'UnaryExpression':
      return { operator: node['operator'] === '-' ? 'neg' : '!', values: [at('argument')] }
    case 'BinaryExpression':
      return { operator: node['operator'] as string, values: [at('left'), at('right')] }
    case 'ConditionalExpression':
      return { operator: '?', values: [at('test'), at('consequent'), at('alternate')] }
    case 'CallExpression':
      return {
        operator: (node['callee'] as { readonly name: string }).name,
        values: (node['arguments'] as JsepNode[]).map(fromJsep),
      }
    default:
      throw new Error(`jsep read ${node.type}`)
  }
}

/** Whether the tree has one of `operators` with `inner` as its operand at that index. */
function has(node: Tree, operators: readonly string[], index: number, inner: string): boolean {
  if (typeof node !== 'object') return false
  const value = node.values[index]
  const isHere = typeof value === 'object' && value.operator === inner
  if (isHere && operators.includes(node.operator)) return true
  return node.values.some((one) => has(one, operators, index, inner))
}

/** Undefined where jsep is known to read something else: -2^2 is 4 there. */
export function readByJsep(text: string, tree: Tree): Tree | undefined {
  return has(tree, ['neg', '!'], 0, '^') ? undefined : fromJsep(jsep(text))
}

/** Operators that mathjs spells differently. Its % can also mean a percentage. */
const IN_MATHJS: Readonly<Record<string, string>> = {
  '||': 'or',
  '&&': 'and',
  '%': 'mod',
}
const FROM_MATHJS = new Map(Object.entries(IN_MATHJS).map(([ours, theirs]) => [theirs, ours]))

function fromMathjs(node: MathNode): Tree {
  const parts = node as unknown as Readonly<Record<string, MathNode>> & {
    readonly value: number | string
    readonly op: string
    readonly args: MathNode[]
  }
  switch (node.type) {
    case 'ConstantNode':
      return typeof parts.value === 'number' ? parts.value : `"${parts.value}"`
    case 'SymbolNode':
    case 'AccessorNode':
      return node.toString()
    case 'ParenthesisNode':
      return fromMathjs(parts['content']!)
    case 'ConditionalNode': {
      const values = [parts['condition']!, parts['trueExpr']!, parts['falseExpr']!]
      return { operator: '?', values: values.map(fromMathjs) }
    }
    case 'FunctionNode':
      return { operator: parts['fn']!.toString(), values: parts.args.map(fromMathjs) }
    case 'OperatorNode': {
      const values = parts.args.map(fromMathjs)
      if (parts.op === 'not') return { operator: '!', values }
      if (values.length === 1) return { operator: 'neg', values }
      return { operator: FROM_MATHJS.get(parts.op) ?? parts.op, values }
    }
    default:
      throw new Error(`mathjs read ${node.type}`)
  }
}

/** Undefined if mathjs cannot parse it: it needs parentheses around a conditional between ? and :. */
export function readByMathjs(text: string, tree: Tree): Tree | undefined {
  if (has(tree, ['?'], 1, '?')) return undefined
  const theirs = text.replace(/\|\||&&|%/g, (sign) => IN_MATHJS[sign]!).replace(/!(?!=)/g, ' not ')
  return fromMathjs(parse(theirs))
}

/** Avoids what differs in mathjs: comparisons with a tolerance, complex numbers and missing values. */
function isPlain(node: Tree, order: Order): boolean {
  if (!Number.isFinite(walk(node, order))) return false
  if (typeof node !== 'object') return true
  const isKnown = ['+', '-', '*', '/', '^', 'neg', 'abs'].includes(node.operator)
  return isKnown && node.values.every((value) => isPlain(value, order))
}

/** Undefined where mathjs has different semantics. */
export function evaluateByMathjs(text: string, tree: Tree, order: Order): unknown {
  return isPlain(tree, order) ? evaluate(text, { ...order, body: { json: order.body } }) : undefined
}
