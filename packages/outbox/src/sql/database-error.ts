const UNDEFINED_TABLE = '42P01'
const UNDEFINED_COLUMN = '42703'
/** The SQLSTATE classes of a wrong login, database, schema, table or privilege. */
const MISCONFIGURED = /^(?:28|3D|3F|42)/
/** The classes of a value that cannot be converted, parsed or held. */
const BAD_DATA = /^(?:22|54|0A)/
const INSUFFICIENT_PRIVILEGE = '42501'

export class OutboxDatabaseError extends Error {
  override readonly name = 'OutboxDatabaseError'
  /** Whether waiting does not help. */
  readonly isPermanent: boolean
  /** Whether the content of a row is the cause. */
  readonly isBadData: boolean

  /** @param hasPolicies whether the error may come from a row-level security policy. */
  constructor(cause: Error & { readonly code?: string }, table: string, hasPolicies = false) {
    const { message } = cause instanceof AggregateError ? (cause.errors[0] as Error) : cause
    const advice = {
      [UNDEFINED_TABLE]: '; run "tsq outbox create" first',
      [UNDEFINED_COLUMN]: `; ${table} is not a table of "tsq outbox create", so choose another --table`,
    }[cause.code ?? '']
    const policies = hasPolicies ? `; check the row-level security policies of ${table}` : ''
    super(`PostgreSQL: ${message}${advice ?? policies}`, { cause })
    this.isPermanent = MISCONFIGURED.test(cause.code ?? '')
    this.isBadData = BAD_DATA.test(cause.code ?? '')
  }
}

/** For a statement that skips rows without an error. */
export function ineffective(text: string, table: string): OutboxDatabaseError {
  const cause = Object.assign(new Error(text), { code: INSUFFICIENT_PRIVILEGE })
  return new OutboxDatabaseError(cause, table)
}
