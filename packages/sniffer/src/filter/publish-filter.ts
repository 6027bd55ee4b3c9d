// Filters for what was recorded. Names mean the same as for live traffic.

import { compile, type Name } from '@tsq/expression'

import type { Answered } from '../replay/source/ordered.ts'
import { BodyView, withoutHeaders } from './body-view.ts'
import { languageWith } from './language.ts'

class PublishView extends BodyView {
  answered!: Answered

  of(answered: Answered): this {
    this.answered = answered
    this.forget()
    return this
  }

  protected get bytes(): Buffer {
    const { command, body } = this.answered.publish
    return withoutHeaders(command, body)
  }
}

const names = new Map<string, Name<PublishView>>([
  ['topic', { type: 'text', read: ({ answered }) => answered.publish.topic }],
  ['cmd', { type: 'text', read: ({ answered }) => answered.publish.command }],
  ['error', { type: 'text', read: ({ answered }) => answered.code ?? '' }],
  ['client', { type: 'text', read: ({ answered }) => answered.publish.connection.client }],
  ['nsqd', { type: 'text', read: ({ answered }) => answered.publish.connection.nsqd }],
  ['client_id', { type: 'text', read: ({ answered }) => answered.publish.connection.clientId }],
  ['conn', { type: 'number', read: ({ answered }) => answered.publish.connection.number }],
  ['bytes', { type: 'number', read: ({ answered }) => answered.publish.body.length }],
  [
    'defer',
    { type: 'number', read: ({ answered }) => (answered.publish.delayMs ?? Number.NaN) / 1_000 },
  ],
  ['body', { type: 'text', read: (view) => view.text }],
])

const language = languageWith(names)

export type PublishFilter = (answered: Answered) => boolean

/**
 * Compiles a filter such as `topic == "orders" && bytes < 1MB`.
 *
 * @throws {ExpressionError} whose message shows the place and what was probably meant.
 */
export function compilePublishFilter(text: string): PublishFilter {
  const { holds } = compile(text, language)
  const view = new PublishView()
  return (answered) => holds(view.of(answered))
}
