import type { Span } from './expression-error.ts'
import type { FunctionDefinition, Name } from './language.ts'
import type { Operator } from './operators.ts'

/** The type that a JSON value is converted to. */
export type Form = 'number' | 'text' | 'moment'

/** A node of a checked expression: its names and functions are resolved, and its types are correct. */
export type Term<Context> = Span & {
  /** Its value, if that is known at compile time. */
  readonly constant?: number | string
} & (
    | { readonly kind: 'constant' }
    | {
        readonly kind: 'name'
        readonly text: string
        readonly name: Name<Context>
        readonly form: Form
      }
    | {
        readonly kind: 'operation'
        readonly operator: Operator
        readonly values: readonly Term<Context>[]
      }
    /** A string comparison. */
    | {
        readonly kind: 'texts'
        readonly operator: '==' | '!='
        readonly values: readonly Term<Context>[]
      }
    | {
        readonly kind: 'call'
        readonly name: string
        readonly definition: FunctionDefinition
        /** The implicit arguments, and then the written ones. */
        readonly values: readonly Term<Context>[]
      }
    /** The first value is one of the others. */
    | { readonly kind: 'in'; readonly values: readonly Term<Context>[] }
    | {
        readonly kind: 'search'
        readonly values: readonly Term<Context>[]
        readonly matches: (text: string) => boolean
      }
  )

export function isText<Context>(term: Term<Context>): boolean {
  return typeof term.constant === 'string' || (term.kind === 'name' && term.form === 'text')
}

/** Whether the term depends on a time. */
export function isTime<Context>(term: Term<Context>): boolean {
  if (term.kind === 'constant') return false
  if (term.kind === 'name') return term.name.type === 'number' && term.name.isTime === true
  if (term.kind === 'call' && term.definition.givesTime === true) return true
  return term.values.some(isTime)
}
