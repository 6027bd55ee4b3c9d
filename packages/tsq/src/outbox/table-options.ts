import { defineOptions, text } from '@tsq/daemon'
import { CONNECTION } from '@tsq/daemon/command'
import { DEFAULT_TABLE, isTableName, TABLE_RULE } from '@tsq/outbox/relay'
import { postgresUrlProblem } from '@tsq/postgres'

export const tableOptions = defineOptions({
  postgresUrl: text({
    flag: 'postgres-url',
    default: '',
    group: CONNECTION,
    doc: 'the database, as for psql: postgres://user@host/database. The password may be in ~/.pgpass or PGPASSWORD',
    check: postgresUrlProblem,
  }),
  table: text({
    flag: 'table',
    default: DEFAULT_TABLE,
    group: CONNECTION,
    doc: 'the outbox table, as name or schema.name; rows that are set aside go to <name>_failed',
    check: (name) => (isTableName(name) ? undefined : `must be ${TABLE_RULE}`),
  }),
})
