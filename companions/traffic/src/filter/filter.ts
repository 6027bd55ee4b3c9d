import { compile } from '@tsq/expression'

import type { NsqEvent } from '../nsq/event.ts'
import { EventView } from './event-view.ts'
import { languageWith } from './language.ts'
import { filterNames } from './names.ts'

const language = languageWith(filterNames)

/** A compiled event filter. */
export interface Filter {
  readonly text: string
  /** Whether it inspects bodies, which must then be kept whole. */
  readonly needsBody: boolean
  /** For each name that the filter restricts to a set of strings, that set. */
  readonly requires: ReadonlyMap<string, readonly string[]>
  readonly accepts: (event: NsqEvent) => boolean
}

/**
 * Compiles a filter such as `topic == "orders" && latency > 50ms`.
 *
 * @throws {ExpressionError} with the position and a suggestion
 */
export function compileFilter(text: string): Filter {
  const { holds, names, requires } = compile(text, language)
  const view = new EventView()
  return {
    text,
    needsBody: [...names].some((name) => name === 'body' || name.startsWith('body.')),
    requires,
    accepts: (event) => holds(view.of(event)),
  }
}
