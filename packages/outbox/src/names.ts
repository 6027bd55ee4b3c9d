export const DEFAULT_TABLE = 'tsq_outbox'
export const TABLE_RULE =
  'name or schema.name, in lower-case letters, digits and "_"; the name may have 56 characters'

/** Leaves room for `_failed` within PostgreSQL's 63 bytes. */
const TABLE = /^(?:[a-z_][a-z\d_]{0,62}\.)?[a-z_][a-z\d_]{0,55}$/

export function isTableName(name: string): boolean {
  return TABLE.test(name)
}

export function checkTable(name: string): void {
  if (!isTableName(name))
    throw new TypeError(`invalid table ${JSON.stringify(name)}: expected ${TABLE_RULE}`)
}

/** Quotes a valid table name for SQL, because it may be a keyword. */
export function quoted(name: string): string {
  return `"${name.replace('.', '"."')}"`
}
