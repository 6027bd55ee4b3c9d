// Compiles an expression into one loop over whole columns per operation. Common subexpressions are computed once, and
// values that all rows share only for one row. No code is generated.

import { cellOf, textCode } from './cell.ts'
import type { Checked } from './check.ts'
import { isTrue } from './functions.ts'
import type { FunctionDefinition, Loop } from './language.ts'
import { OPERATIONS } from './operators.ts'
import type { Form, Term } from './term.ts'

/** A column that the expression reads. */
export interface Input<Context> {
  readonly name: string
  /** The value for one row. */
  readonly read: (context: Context) => unknown
  /** The `form` to pass to `cellOf` for JSON values. */
  readonly form: Form
  /** Whether it has a single cell that all rows share. */
  readonly isShared: boolean
  /** The default for a missing value. */
  readonly otherwise: number
  /** The caller fills these before `run`. */
  readonly cells: Float64Array
}

export interface ColumnExpression<Context> {
  readonly inputs: readonly Input<Context>[]
  /** Evaluates the first `count` rows. The next run overwrites the result. */
  readonly run: (count: number) => Float64Array
}

/** Compiles for up to `capacity` rows at a time. `in`, `contains` and `~` are not supported. */
export function compileColumns<Context>(
  { term }: Checked<Context>,
  capacity: number,
): ColumnExpression<Context> {
  const planner = new Planner<Context>(capacity)
  const result = planner.column(term)
  const steps = planner.steps(result)
  // A result that all rows share is expanded only at the end.
  const spread = result.isShared ? new Float64Array(capacity) : undefined
  const run = (count: number): Float64Array => {
    if (count > capacity) throw new RangeError(`${count} rows are more than ${capacity}`)
    for (const step of steps) {
      const { loop, out, a, aMask, b, bMask, c, cMask } = step
      loop(out, step.isShared ? 1 : count, a, aMask, b, bMask, c, cMask)
    }
    return spread === undefined ? result.cells : spread.fill(result.cells[0]!, 0, count)
  }
  return { inputs: planner.inputs, run }
}

interface Column {
  /** Whether it has a single cell that all rows share. */
  readonly isShared: boolean
  cells: Float64Array
}

interface Planned {
  readonly out: Column
  readonly values: readonly Column[]
  /** Called once all columns have been allocated. */
  readonly loop: () => Loop
}

interface Step {
  readonly loop: Loop
  readonly isShared: boolean
  readonly out: Float64Array
  readonly a: Float64Array
  readonly aMask: number
  readonly b: Float64Array
  readonly bMask: number
  readonly c: Float64Array
  readonly cMask: number
}

const NO_CELLS = new Float64Array(1)
const NO_COLUMN: Column = { isShared: true, cells: NO_CELLS }

class Planner<Context> {
  readonly inputs: Input<Context>[] = []
  readonly #capacity: number
  /** Keyed by their computation, so that nothing is computed twice. */
  readonly #columns = new Map<string, Column>()
  readonly #keys = new Map<Column, number>()
  readonly #planned: Planned[] = []

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  column(term: Term<Context>): Column {
    const { constant } = term
    if (constant !== undefined) return this.#constant(constant)
    switch (term.kind) {
      case 'name':
        return this.#input(term)
      case 'operation': {
        const { operator, values } = term
        const condition = operator === '?:' ? values[0]!.constant : undefined
        if (condition === undefined) {
          return this.#computed(operator, values, () => OPERATIONS[operator].loop)
        }
        return this.column(values[isTrue(condition as number) ? 1 : 2]!)
      }
      case 'texts':
        return this.#computed(term.operator, term.values, () => OPERATIONS[term.operator].loop)
      case 'call': {
        const { name, definition, values } = term
        return this.#computed(
          `${name}()`,
          values,
          (columns) => definition.loop ?? loopOver(definition, values, columns),
        )
      }
      case 'constant':
      case 'in':
      case 'search':
    }
    throw new TypeError(`there is no ${term.kind} in columns`)
  }

  /** Returns the steps in order. A column's buffer is reused after its last use. */
  steps(result: Column): Step[] {
    const lastUses = new Map<Column, number>()
    this.#planned.forEach(({ values }, index) => {
      for (const column of values) lastUses.set(column, index)
    })
    lastUses.set(result, Number.POSITIVE_INFINITY)
    const computed = new Set(this.#planned.map(({ out }) => out))
    const free: Float64Array[] = []
    return this.#planned.map(({ out, values, loop }, index) => {
      for (const column of new Set(values)) {
        const isFree = computed.has(column) && !column.isShared && lastUses.get(column) === index
        if (isFree) free.push(column.cells)
      }
      if (!out.isShared) out.cells = free.pop() ?? new Float64Array(this.#capacity)
      const [a = NO_COLUMN, b = NO_COLUMN, c = NO_COLUMN] = values
      return {
        loop: loop(),
        isShared: out.isShared,
        out: out.cells,
        a: a.cells,
        aMask: maskOf(a),
        b: b.cells,
        bMask: maskOf(b),
        c: c.cells,
        cMask: maskOf(c),
      }
    })
  }

  #once(key: string, make: () => Column): Column {
    const known = this.#columns.get(key)
    if (known !== undefined) return known
    const column = make()
    this.#columns.set(key, column)
    this.#keys.set(column, this.#keys.size)
    return column
  }

  #constant(constant: number | string): Column {
    const value = typeof constant === 'string' ? textCode(constant) : constant
    return this.#once(Object.is(value, -0) ? '-0' : String(value), () => ({
      isShared: true,
      cells: Float64Array.of(value),
    }))
  }

  #input({ text, name, form }: Term<Context> & { readonly kind: 'name' }): Column {
    return this.#once(`${form} ${text}`, () => {
      const isShared = name.isShared === true
      const cells = new Float64Array(isShared ? 1 : this.#capacity)
      const instead = name.type === 'any' ? cellOf(name.otherwise, form) : Number.NaN
      const otherwise = form === 'text' && Number.isNaN(instead) ? textCode('') : instead
      this.inputs.push({ name: text, read: name.read, form, isShared, otherwise, cells })
      return { isShared, cells }
    })
  }

  #computed(
    operation: string,
    terms: readonly Term<Context>[],
    loop: (values: readonly Column[]) => Loop,
  ): Column {
    const values = terms.map((term) => this.column(term))
    const key = `${operation} ${values.map((column) => this.#keys.get(column)).join(' ')}`
    return this.#once(key, () => {
      const isShared = values.every((column) => column.isShared)
      const out = { isShared, cells: isShared ? new Float64Array(1) : NO_CELLS }
      this.#planned.push({ out, values, loop: () => loop(values) })
      return out
    })
  }
}

function maskOf({ isShared }: Column): number {
  return isShared ? 0 : -1
}

/** Calls `run` for each row, for a function without a `loop`. */
function loopOver<Context>(
  definition: FunctionDefinition,
  terms: readonly Term<Context>[],
  columns: readonly Column[],
): Loop {
  const run = definition.run as (...values: (number | string)[]) => number
  // Strings are passed as literals, not as hashes.
  const values = terms.map(({ constant }) => constant ?? Number.NaN)
  const varying = columns.flatMap((column, at) =>
    typeof values[at] === 'string' ? [] : [{ at, cells: column.cells, mask: maskOf(column) }],
  )
  if (columns.length <= 3 && varying.length === columns.length) {
    // Extra arguments are ignored.
    return (out, count, a, aMask, b, bMask, c, cMask) => {
      for (let i = 0; i < count; i++) out[i] = run(a[i & aMask]!, b[i & bMask]!, c[i & cMask]!)
    }
  }
  return (out, count) => {
    for (let i = 0; i < count; i++) {
      for (const { at, cells, mask } of varying) values[at] = cells[i & mask]!
      out[i] = run(...values)
    }
  }
}
