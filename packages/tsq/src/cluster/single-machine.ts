// `tsq cluster init --from`: carries the configuration of a single machine over to the cluster that it joins.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'

import { formatToml, parseToml, readNamedTextFile, readTextFile } from '@tsq/daemon'
import { nsqdOptions } from '@tsq/nsqd'

import { EXTRA_CONFIG, EXTRA_FILE, fixedKeys, USERS_FILE } from './configs.ts'
import type { ClusterFolder } from './folder.ts'
import type { Plan } from './plan.ts'

type Table = Record<string, unknown>

/** Options that describe one machine, or that the cluster's own discovery and certificates replace. */
const NOT_SHARED =
  /^(?:(?:broadcast|gossip|tls|topology|(?:nsq)?lookupd)_|run_schedules$|worker_id$)/
const LOCAL_ADDRESS = /\b(?:localhost|127\.\d+\.\d+\.\d+)\b|\[::1\]/

export interface SingleConfig {
  readonly file: string
  /** The SHA-256 of the file, by which the install script knows that nothing has been added since. */
  readonly hash: string
  readonly options: Table
}

/** @throws if it cannot be read, or is not that of a single machine. */
export function readSingleConfig(file: string): SingleConfig {
  const options = withUsualKeys(readToml(file))
  if (options['replicate_to'])
    throw new Error(`${file} has replicate_to, so its machine already belongs to a cluster`)
  return { file, hash: createHash('sha256').update(readFileSync(file)).digest('hex'), options }
}

/**
 * Adds the machine's options to `nsqd.extra.cfg`, and its users to `users.toml`. Returns lines that name every option.
 *
 * @throws before it writes anything, if `nsqd.extra.cfg` has another value for an option.
 */
export function carryOver(
  folder: ClusterFolder,
  plan: Plan,
  { file, options: { users, ...options } }: SingleConfig,
  warn: (text: string) => void,
): string[] {
  const fixed = fixedKeys(plan)
  const omitted = Object.keys(options).filter((key) => fixed.includes(key) || NOT_SHARED.test(key))
  const shared = select(options, (key) => !omitted.includes(key))
  // In a cluster, whichever node owns a schedule runs it.
  if ('schedules' in shared)
    shared['schedules'] = tablesIn(shared['schedules']).map(({ node: _node, ...rest }) => rest)
  addOptions(folder, file, shared)
  const names = addUsers(folder, tablesIn(users), warn)
  if (options['auth_users_file'])
    warn(
      `add the users of the machine's auth_users_file to ${folder.at(USERS_FILE)}, and repeat this command`,
    )
  for (const [key, value] of Object.entries(shared)) {
    if ([value].flat().some((one) => typeof one === 'string' && LOCAL_ADDRESS.test(one)))
      warn(`${folder.at(EXTRA_FILE)}: ${key} has a loopback address, which every machine will use`)
  }
  const lists: readonly (readonly [string, readonly string[]])[] = [
    [`Copied to ${EXTRA_FILE}`, Object.keys(shared)],
    [`Copied to ${USERS_FILE}`, names],
    ["Replaced by the cluster's configuration", omitted],
  ]
  return lists.flatMap(([label, list]) =>
    list.length === 0 ? [] : `${label}: ${list.join(', ')}.`,
  )
}

function addOptions(folder: ClusterFolder, source: string, options: Table): void {
  folder.createOnce(EXTRA_FILE, () => EXTRA_CONFIG)
  const file = folder.at(EXTRA_FILE)
  const present = withUsualKeys(readToml(file))
  const differing = Object.keys(options).filter(
    // The parser's tables have no prototype, unlike their copies.
    (key) =>
      key in present &&
      !isDeepStrictEqual(structuredClone(present[key]), structuredClone(options[key])),
  )
  if (differing.length > 0) {
    throw new Error(
      `${file} and ${source} differ in ${differing.join(', ')}; remove that from the first, repeat this command, and then edit it`,
    )
  }
  const missing = select(options, (key) => !(key in present))
  const isTable = (key: string): boolean => tablesIn(missing[key]).length > 0
  // An option below a table would belong to that table.
  const parts = [
    formatToml(select(missing, (key) => !isTable(key))),
    readNamedTextFile(file),
    formatToml(select(missing, isTable)),
  ]
  folder.write(EXTRA_FILE, joined(parts))
}

/** Returns the names of those that it has added. */
function addUsers(
  folder: ClusterFolder,
  users: readonly Table[],
  warn: (text: string) => void,
): string[] {
  const file = folder.at(USERS_FILE)
  const present = tablesIn(readToml(file)['users'])
  const added: Table[] = []
  for (const user of users) {
    const namesake = present.find(({ name }) => name === user['name'])
    if (namesake === undefined) added.push(user)
    else if (!isDeepStrictEqual(namesake, user))
      warn(
        `${file} has another user ${JSON.stringify(user['name'])}, whose password and permissions apply instead`,
      )
  }
  if (added.length > 0)
    folder.write(USERS_FILE, joined([readNamedTextFile(file), formatToml({ users: added })]))
  return added.map(({ name }) => String(name))
}

function readToml(file: string): Table {
  try {
    return parseToml(readTextFile(file))
  } catch (cause) {
    throw new Error(`cannot read ${file}: ${(cause as Error).message}`, { cause })
  }
}

/** nsqd also accepts an option in the spelling of its flag, unless the usual key is there too. */
function withUsualKeys(written: Table): Table {
  const options: Table = {}
  for (const [typed, value] of Object.entries(written)) {
    const name = typed.replace(/^--?/, '').replaceAll('-', '_')
    const option = Object.values(nsqdOptions).find(({ flag }) => flag.replaceAll('-', '_') === name)
    const key = option?.key ?? name
    options[key] = written[key] ?? value
  }
  return options
}

function tablesIn(value: unknown): Table[] {
  return [value].flat().filter((one): one is Table => typeof one === 'object' && one !== null)
}

function select(table: Table, isSelected: (key: string) => boolean): Table {
  return Object.fromEntries(Object.entries(table).filter(([key]) => isSelected(key)))
}

function joined(parts: readonly string[]): string {
  return `${parts
    .map((part) => part.trim())
    .filter((part) => part !== '')
    .join('\n\n')}\n`
}
