// Derives the settings, channels and pauses of a partitioned topic from those of its nodes.

import { DECLARED, withoutAssumedScope } from '@tsq/broker'

import type { LocalScope, LocalTopic, Settings } from '../catalog/changes.ts'
import { withImplied } from '../fixed-keys.ts'
import type { Member } from './messages.ts'

export interface Agreement {
  /** Undefined if no node has the topic. */
  readonly topic: LocalTopic | undefined
  /** A sentence for each value on which the nodes with messages differ. */
  readonly differences: readonly string[]
}

interface Opinion {
  readonly address: string
  readonly scope: LocalScope
}

/**
 * A new, empty node has no say. If no node has messages, nothing depends on a difference: every
 * setting and pause of any node is kept, and the first member wins a conflict.
 *
 * @param given the topic's settings that are being set anyway.
 */
export function agreementOf(members: readonly Member[], given: Settings): Agreement {
  const having = members.filter(({ report }) => report.topic !== undefined)
  const holders = having.filter(({ report }) => report.sources.length > 0)
  if (holders.length === 0) return { ...agreementAmong(having, given), differences: [] }
  return agreementAmong(
    having.filter((one) => holders.includes(one) || hasSay(one)),
    given,
  )
}

/** @param voters nodes that have the topic. */
function agreementAmong(voters: readonly Member[], given: Settings): Agreement {
  if (voters.length === 0) return { topic: undefined, differences: [] }
  const topics = voters.map(({ address, report }) => ({ address, scope: report.topic! }))
  const differences = differencesIn('the topic', topics, given)
  const names = new Set(topics.flatMap(({ scope }) => scope.channels.map(({ name }) => name)))
  const channels = Array.from(names, (name) => {
    const opinions = topics.flatMap(({ address, scope }) =>
      scope.channels.filter((one) => one.name === name).map((one) => ({ address, scope: one })),
    )
    differences.push(...differencesIn(`channel ${name}`, opinions, {}))
    return { name, ...unionOf(opinions) }
  })
  const union = unionOf(topics)
  const configured = Object.keys(union.settings).filter((name) =>
    topics.every(
      ({ scope }) =>
        scope.configured?.includes(name) && scope.settings[name] === union.settings[name],
    ),
  )
  return { topic: { ...union, channels, configured }, differences }
}

/** A node without messages counts only if it has had some, and has a setting or a pause to lose. */
function hasSay({ report: { isUsed, topic } }: Member): boolean {
  const scopes = [topic!, ...topic!.channels]
  return isUsed && scopes.some((one) => one.isPaused || Object.keys(one.settings).length > 0)
}

function unionOf(opinions: readonly Opinion[]): LocalScope {
  const entries = opinions.toReversed().flatMap(({ scope }) => Object.entries(scope.settings))
  return {
    settings: Object.fromEntries(entries),
    isPaused: opinions.some(({ scope }) => scope.isPaused),
  }
}

function differencesIn(subject: string, opinions: readonly Opinion[], given: Settings): string[] {
  const compare = (what: string, valueOf: (scope: LocalScope) => string): string[] => {
    if (new Set(opinions.map(({ scope }) => valueOf(scope))).size === 1) return []
    const each = opinions.map(({ address, scope }) => `${valueOf(scope)} on ${address}`)
    return [`the nodes disagree: ${what} is ${each.join(', ')}`]
  }
  const names = Object.keys(unionOf(opinions).settings).filter(
    (name) => name !== DECLARED && !Object.hasOwn(given, name),
  )
  return [
    ...compare(subject, ({ isPaused }) => (isPaused ? 'paused' : 'not paused')),
    ...names.flatMap((name) =>
      compare(`${name} of ${subject}`, ({ settings }) => String(settings[name] ?? 'unset')),
    ),
  ]
}

/** A `rate` counts on each node by default, so it would multiply when one log becomes several. */
export function withRatesForCluster(topic: LocalTopic): LocalTopic {
  if ('rate_scope' in topic.settings) return topic
  const { settings, channels } = topic
  return {
    ...topic,
    settings: settings['rate'] ? { rate_scope: 'cluster', ...settings } : settings,
    channels: channels.map((one) =>
      one.settings['rate']
        ? withImplied(
            { ...one, settings: withoutAssumedScope(one.settings) },
            'rate_scope',
            'cluster',
          )
        : one,
    ),
  }
}

export function askToAgree(difference: string): string {
  return `${difference}. Set it for the whole cluster first`
}
