// Settings of a topic or channel, over all its nodes.

import { withLocalZone } from '@tsq/protocol/values'

import type { NodeSettings, SettingRow } from '../../../src/api.ts'

/** An effective value, and the nodes that use it. */
export interface EffectiveValue {
  readonly value: string
  /** `set here`, `the topic`, a pattern in the configuration file, or `default`. */
  readonly source: string
  readonly nodes: readonly string[]
}

export interface MergedSetting extends SettingRow {
  /** One value where the nodes agree. */
  readonly effective: readonly EffectiveValue[]
  /** The override on this topic or channel; empty if there is none or the nodes differ. */
  readonly own: string
  /** The overrides on individual channels. */
  readonly ofChannels: readonly { readonly channel: string; readonly value: string }[]
}

export const SET_HERE = 'set here'

export function mergeSettings(
  rows: readonly SettingRow[],
  nodes: readonly NodeSettings[],
): MergedSetting[] {
  return rows.map((row) => {
    const effective = effectiveValues(row.name, nodes)
    const [first] = effective
    const isOwn = effective.length === 1 && first?.source === SET_HERE
    return {
      ...row,
      effective,
      own: isOwn ? first.value : '',
      ofChannels: channelOverrides(row.name, nodes),
    }
  })
}

function effectiveValues(name: string, nodes: readonly NodeSettings[]): EffectiveValue[] {
  const found: { value: string; source: string; nodes: string[] }[] = []
  for (const node of nodes) {
    const value = node.settings[name] ?? ''
    const source = Object.hasOwn(node.own, name) ? SET_HERE : (node.from[name] ?? 'default')
    const known = found.find((one) => one.value === value && one.source === source)
    if (known === undefined) found.push({ value, source, nodes: [node.node] })
    else known.nodes.push(node.node)
  }
  return found
}

function channelOverrides(
  name: string,
  nodes: readonly NodeSettings[],
): MergedSetting['ofChannels'][number][] {
  const found = new Map<string, string>()
  for (const { channels } of nodes) {
    for (const [channel, overrides] of Object.entries(channels)) {
      const value = overrides[name]
      if (value !== undefined) found.set(channel, value)
    }
  }
  return [...found].map(([channel, value]) => ({ channel, value }))
}

/** Edited values by name; an empty one removes the override. */
export type Edits = Readonly<Record<string, string>>

/** Converts edits to the body of the API request. */
export function changeOf(edits: Edits): Readonly<Record<string, string | null>> {
  return Object.fromEntries(
    Object.entries(edits).map(([name, text]) => {
      const value = text.trim()
      return [name, (name === 'hold_until' ? withLocalZone(value) : value) || null]
    }),
  )
}

/** The equivalent CLI commands. */
export function settingsCommands(
  { topic, channel }: { readonly topic: string; readonly channel?: string | undefined },
  edits: Edits,
): string[] {
  const change = Object.entries(changeOf(edits))
  const set = change
    .filter(([, value]) => value !== null)
    .map(([name, value]) => `${name}=${value}`)
  const unset = change.filter(([, value]) => value === null).map(([name]) => name)
  const [subject, names] =
    channel === undefined ? ['topic', [topic]] : ['channel', [topic, channel]]
  return [
    ...(set.length === 0 ? [] : [commandLine(['tsq', subject, 'set', ...names, ...set])]),
    ...(unset.length === 0 ? [] : [commandLine(['tsq', subject, 'unset', ...names, ...unset])]),
  ]
}

/** Quotes and joins words for a shell. */
export function commandLine(words: readonly string[]): string {
  return words
    .map((word) => (/^[\w./:=@%+,-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`))
    .join(' ')
}
