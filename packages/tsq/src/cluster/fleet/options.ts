// Carries the options of a fleet's nodes over to the generated configuration.

import { isDeepStrictEqual } from 'node:util'

import { hostPort, type Option, withDefaults } from '@tsq/daemon'
import { nsqdOptions } from '@tsq/nsqd'

import { fixedKeys } from '../configs.ts'
import { type Plan, portsOf } from '../plan.ts'
import { ANY_ADDRESS, splitAddress } from './refusals.ts'
import type { SurveyedNode } from './survey.ts'

type Table = Record<string, unknown>

/** The takeover keeps these in the plan itself, or in files of the cluster's folder. */
const IN_PLAN =
  /^(?:id|data_path|broadcast_\w+|tls_required|users|auth_users_file|http_auth|http_auth_tombstones|gossip_key_file|host_channels)$/
/** They describe one machine, even if all have the same value. */
const PER_MACHINE = /^(?:(?:tcp|https?|gossip)_address|tls_cert|tls_key)$/

export interface CarriedOptions {
  /** Those that all nodes have, by their keys in the configuration file. */
  readonly shared: Table
  /** The others, in the order of the nodes. */
  readonly own: readonly Table[]
  /** Those that differ between the nodes, apart from addresses. */
  readonly differing: readonly string[]
  readonly replaced: readonly string[]
}

export function carryOptions(plan: Plan, nodes: readonly SurveyedNode[]): CarriedOptions {
  const tables: Table[] = nodes.map((node) => ({
    ...writtenOptions(node),
    ...httpsAddressOf(plan, node),
  }))
  const keys = [...new Set(tables.flatMap(Object.keys))].filter(
    (key) =>
      !IN_PLAN.test(key) && (PER_MACHINE.test(key) || plan.fleet?.options[key] === undefined),
  )
  const fixed = fixedKeys(plan).filter((key) => !PER_MACHINE.test(key))
  const replaced = keys.filter((key) => fixed.includes(key))
  const kept = keys.filter((key) => !replaced.includes(key))
  // The order of a list, such as that of the nsqlookupds, makes no difference.
  const valueOf = (table: Table, key: string): unknown => {
    const value = table[key]
    const isList = Array.isArray(value) && value.every((one) => typeof one === 'string')
    return isList ? value.toSorted() : value
  }
  const isShared = (key: string): boolean =>
    !PER_MACHINE.test(key) &&
    tables.every((one) => isDeepStrictEqual(valueOf(one, key), valueOf(tables[0]!, key)))
  const ownKeys = kept.filter((key) => !isShared(key))
  return {
    shared: select(tables[0]!, kept.filter(isShared)),
    own: tables.map((table) => select(table, ownKeys)),
    differing: ownKeys.filter((key) => !PER_MACHINE.test(key)),
    replaced,
  }
}

/** A node that gains HTTPS serves it only where it has served HTTP, since its other addresses may be public. */
function httpsAddressOf(plan: Plan, { options }: SurveyedNode): Table {
  if (options.tlsCert !== '') return {}
  const [host] = splitAddress(options.httpAddress)
  const { https } = portsOf(plan)
  return { https_address: ANY_ADDRESS.has(host) ? hostPort('0.0.0.0', https) : `${host}:${https}` }
}

function select(table: Table, wanted: readonly string[]): Table {
  return Object.fromEntries(wanted.filter((key) => key in table).map((key) => [key, table[key]]))
}

/** The options that differ from their defaults, as a configuration file has them. */
function writtenOptions({ options, file }: SurveyedNode): Table {
  const [values, defaults]: Table[] = [options, withDefaults(nsqdOptions, {})]
  const written: Table = {}
  for (const [name, option] of Object.entries(nsqdOptions) as [string, Option<unknown>][]) {
    const value = values![name]
    const fallback = option.defaultFrom?.(values!) ?? defaults![name]
    if (option.deprecated !== undefined || isDeepStrictEqual(value, fallback)) continue
    written[option.key] = option.isFileOnly ? file[option.key] : tomlValueOf(option, value)
  }
  return written
}

function tomlValueOf(option: Option<unknown>, value: unknown): unknown {
  if (option.kind === 'integer') return BigInt(value as number)
  const isPlain = ['boolean', 'float'].includes(option.kind) || Array.isArray(value)
  return isPlain || typeof value === 'string' ? value : option.format(value)
}
