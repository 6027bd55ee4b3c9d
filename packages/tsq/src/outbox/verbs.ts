// `tsq outbox create|status|retry|drop`

import { boolean, integer, text } from '@tsq/daemon'
import {
  argument,
  defineVerb,
  type Invocation,
  print,
  printJson,
  repeated,
  tableLines,
  UsageError,
  type Verb,
} from '@tsq/daemon/command'
import {
  accessTo,
  DEFAULT_TABLE,
  type FailedRow,
  FailedRows,
  OutboxSession,
  OutboxTable,
  schemaSql,
} from '@tsq/outbox/relay'

import { counted, json, printable } from '../common/output.ts'
import { withoutDefault } from '../common/selector.ts'
import {
  confirm,
  isInteractive,
  isUnconfirmed,
  refusalOfAll,
  safetyOptions,
} from '../common/safety.ts'
import { tableOptions } from './table-options.ts'

const URL = '--postgres-url=postgres://app@db/shop'
const GUIDE = 'See [the outbox guide](../../guides/build/outbox.md).'
const group = 'Selection'

const topic = withoutDefault(
  text({
    flag: 'topic',
    default: '',
    group,
    doc: 'select only the failed rows of this topic',
    check: (name) => (name === '' ? 'must not be empty' : undefined),
  }),
)

export const create = defineVerb({
  options: {
    ...tableOptions,
    printsSql: boolean({
      flag: 'print',
      default: false,
      doc: 'print the SQL for a migration tool instead of running it',
    }),
  },
  examples: [`${URL} --table=tsq.outbox`, '--print --table=tsq.outbox'],
  notes: [
    `Needs PostgreSQL 13 or later. A missing schema is created. Existing tables are left as they are. ${GUIDE}`,
  ],
  async run(call) {
    const { table: name, printsSql } = call.options
    if (printsSql) {
      call.ignore(['postgresUrl'], 'with --print')
      return print(schemaSql(name))
    }
    await using session = await open(call)
    const table = new OutboxTable(session, name)
    if (!(await table.create())) return print(`${name} exists already`)
    print(`created ${name} and ${name}_failed`)
    if (!name.includes('.') || name.startsWith('public.')) {
      call.warn(
        'schema tools such as "drizzle-kit push" drop tables that they do not know; --table=tsq.outbox gives the outbox a schema of its own',
      )
    } else if (await new OutboxTable(session, DEFAULT_TABLE).exists()) {
      call.warn(
        `${DEFAULT_TABLE} exists too, and needs its own relay for as long as it has rows or writers`,
      )
    }
  },
})

export const status = defineVerb({
  options: {
    ...tableOptions,
    topic,
    limit: integer({
      flag: 'limit',
      default: 10,
      min: 1,
      max: 10_000,
      group,
      doc: 'maximum number of failed rows to list, oldest first',
    }),
    json,
  },
  examples: [URL],
  notes: [GUIDE],
  async run(call) {
    const { options } = call
    await using session = await open(call)
    const table = new OutboxTable(session, options.table)
    const pending = await table.pending()
    const hasHiddenRows = await warnOfHiddenRows(call, session, [
      table.name,
      `${table.name}_failed`,
    ])
    const summary = { pending, hasRelay: await session.hasRelay(), ...(await table.backlog()) }
    const failed = new FailedRows(session, table.name)
    const failedRows = await failed.list({ topic: options.topic }, options.limit)
    if (options.json)
      return printJson({ ...summary, failedRows, ...(hasHiddenRows && { hasHiddenRows }) })
    const age = summary.lagSeconds === 0 ? '' : `, the oldest for ${summary.lagSeconds.toFixed(1)}s`
    print(
      `relay    ${summary.hasRelay ? 'active' : 'none is active'}`,
      `waiting  ${counted(summary.pending, 'row')}${age}`,
      `failed   ${counted(summary.failed, 'row')}`,
    )
    if (hasHiddenRows) print('hidden   an unknown number of rows, by row-level security')
    if (failedRows.length > 0) print('', ...tableLines(COLUMNS, failedRows))
  },
})

const COLUMNS = Object.entries<(row: FailedRow) => string>({
  ID: (row) => row.id,
  TOPIC: (row) => row.topic,
  KEY: (row) => row.key ?? '',
  FAILED: (row) => row.failedAt.toISOString(),
  REASON: (row) => row.reason,
}).map(([name, of]) => ({ name, isText: true, of: (row: FailedRow) => printable(of(row)) }))

export const retry = settling('retry', 'Retry', 'moved to the end of the outbox')
export const drop = settling('drop', 'Drop', 'dropped')

function settling(method: 'retry' | 'drop', action: string, done: string): Verb {
  return defineVerb({
    options: { ...tableOptions, topic, ...safetyOptions, json },
    args: { id: repeated(argument('the id of a failed row'), 0) },
    isDestructive: true,
    examples: [`${URL} --topic=orders --dry-run`],
    notes: [
      `Without ids or \`--topic\`, all failed rows are ${done}, and a script needs \`--yes\`. ${GUIDE}`,
    ],
    async run(call) {
      const { options, args } = call
      const { dryRun } = options
      const selection = { ids: args.id.length > 0 ? args.id : undefined, topic: options.topic }
      if ((selection.ids ?? selection.topic) === undefined && isUnconfirmed(options))
        throw refusalOfAll(`${method} all failed rows of ${options.table}`)
      await using session = await open(call)
      const failed = new FailedRows(session, options.table)
      await warnOfHiddenRows(call, session, [`${options.table}_failed`])
      for (const id of args.id) {
        if ((await failed.count({ ...selection, ids: [id] })) === 0)
          throw new Error(`no failed row matches the id ${JSON.stringify(id)}; nothing was changed`)
      }
      let count = await failed.count(selection)
      if (!dryRun && count > 0) {
        if (!options.yes && isInteractive())
          await confirm(`${action} ${counted(count, 'failed row')} of ${options.table}?`)
        count = await failed[method](selection)
      }
      if (options.json) return printJson({ count, dryRun })
      print(`${counted(count, 'row')} ${done}`, ...(dryRun ? ['dry run: nothing was changed'] : []))
    },
  })
}

/** A role may be meant to see only its own rows, so this is no error. Returns whether any are hidden. */
async function warnOfHiddenRows(
  { warn }: Pick<Invocation<typeof tableOptions>, 'warn'>,
  session: OutboxSession,
  tables: readonly string[],
): Promise<boolean> {
  let hasHiddenRows = false
  for (const table of tables) {
    const { hides } = await accessTo(session, table)
    if (hides === undefined) continue
    hasHiddenRows = true
    warn(`only visible rows are included: ${hides}`)
  }
  return hasHiddenRows
}

function open({
  options,
  warn,
}: Pick<Invocation<typeof tableOptions>, 'options' | 'warn'>): Promise<OutboxSession> {
  if (options.postgresUrl === '') throw new UsageError('--postgres-url is required')
  const { postgresUrl: url, table } = options
  return OutboxSession.open({ url, table, warn: (line) => warn(`--postgres-url: ${line}`) })
}
