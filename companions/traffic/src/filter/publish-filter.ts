// Filters for recorded publishes. Names mean the same as for live traffic.

import { compile, type Name } from '@tsq/expression'

import type { PublishOutcome } from '../replay/source/ordered.ts'
import { BodyView, withoutHeaders } from './body-view.ts'
import { languageWith } from './language.ts'

class PublishView extends BodyView {
  outcome!: PublishOutcome

  of(outcome: PublishOutcome): this {
    this.outcome = outcome
    this.forget()
    return this
  }

  protected get bytes(): Buffer {
    const { command, body } = this.outcome.publish
    return withoutHeaders(command, body)
  }
}

const names = new Map<string, Name<PublishView>>([
  ['topic', { type: 'text', read: ({ outcome }) => outcome.publish.topic }],
  ['cmd', { type: 'text', read: ({ outcome }) => outcome.publish.command }],
  ['error', { type: 'text', read: ({ outcome }) => outcome.code ?? '' }],
  ['client', { type: 'text', read: ({ outcome }) => outcome.publish.connection.client }],
  ['nsqd', { type: 'text', read: ({ outcome }) => outcome.publish.connection.nsqd }],
  ['client_id', { type: 'text', read: ({ outcome }) => outcome.publish.connection.clientId }],
  ['conn', { type: 'number', read: ({ outcome }) => outcome.publish.connection.number }],
  ['bytes', { type: 'number', read: ({ outcome }) => outcome.publish.body.length }],
  [
    'defer',
    { type: 'number', read: ({ outcome }) => (outcome.publish.delayMs ?? Number.NaN) / 1_000 },
  ],
  ['body', { type: 'text', read: (view) => view.text }],
])

const language = languageWith(names)

export type PublishFilter = (outcome: PublishOutcome) => boolean

/**
 * Compiles a filter such as `topic == "orders" && bytes < 1MB`.
 *
 * @throws {ExpressionError} with the position and a suggestion
 */
export function compilePublishFilter(text: string): PublishFilter {
  const { holds } = compile(text, language)
  const view = new PublishView()
  return (outcome) => holds(view.of(outcome))
}
