// libpq's connection parameters and their environment variables. Each is honoured, reported or refused.

import { suggestion } from '@tsq/daemon'

interface Parameter {
  readonly variable?: string
  /** The values that are honoured; all by default. Any other is ignored with a warning. */
  readonly honours?: RegExp
  /** Whether a value that is not honoured is an error, since it may be a misspelled request for protection. */
  readonly isStrict?: boolean
  readonly advice?: string
}

const NONE = /^$/
const ANY = /./s
const TLS_VERSION = /^TLSv1(?:\.[123])?$/i
const METHOD = '(?:password|md5|gss|sspi|scram-sha-256|oauth|none)'
const KEEPALIVES = { honours: NONE, advice: 'tsq sends keepalives after 5 s' }
const SERVICE = { honours: NONE, advice: "put the service's settings, including TLS, in the URL" }
const TIMEOUTS = { honours: NONE, advice: 'tsq sets its own timeouts' }

const PARAMETERS = new Map<string, Parameter>(
  Object.entries({
    host: { variable: 'PGHOST' },
    hostaddr: { variable: 'PGHOSTADDR', honours: NONE, advice: 'give the address as the host' },
    port: { variable: 'PGPORT' },
    dbname: { variable: 'PGDATABASE' },
    user: { variable: 'PGUSER' },
    password: { variable: 'PGPASSWORD' },
    passfile: { honours: NONE, advice: 'set PGPASSFILE' },
    service: { variable: 'PGSERVICE', ...SERVICE },
    options: { variable: 'PGOPTIONS' },
    application_name: { variable: 'PGAPPNAME' },
    fallback_application_name: {},
    connect_timeout: {
      variable: 'PGCONNECT_TIMEOUT',
      honours: /^[1-9]\d{0,5}$/,
      advice: 'give a positive number of seconds',
    },
    client_encoding: {
      variable: 'PGCLIENTENCODING',
      honours: /^(?:utf-?8|unicode|auto)$/i,
      advice: 'tsq uses UTF8',
    },
    target_session_attrs: {
      variable: 'PGTARGETSESSIONATTRS',
      honours: /^(?:any|read-write|primary)$/,
      advice: 'tsq needs the primary',
    },
    load_balance_hosts: {
      variable: 'PGLOADBALANCEHOSTS',
      honours: /^disable$/,
      advice: 'tsq uses one server at a time',
    },
    keepalives: { ...KEEPALIVES, honours: /^1$/ },
    keepalives_idle: KEEPALIVES,
    keepalives_interval: KEEPALIVES,
    keepalives_count: KEEPALIVES,
    tcp_user_timeout: TIMEOUTS,
    replication: { honours: /^(?:0|off|false|no)$/ },
    min_protocol_version: { variable: 'PGMINPROTOCOLVERSION', honours: /^3\.0$/ },
    max_protocol_version: { variable: 'PGMAXPROTOCOLVERSION' },

    sslmode: { variable: 'PGSSLMODE' },
    requiressl: { variable: 'PGREQUIRESSL', honours: /^[01]$/, isStrict: true },
    sslnegotiation: {
      variable: 'PGSSLNEGOTIATION',
      honours: /^(?:postgres|direct)$/,
      isStrict: true,
    },
    sslrootcert: { variable: 'PGSSLROOTCERT' },
    sslcert: { variable: 'PGSSLCERT' },
    sslkey: { variable: 'PGSSLKEY' },
    sslpassword: {},
    sslcertmode: {
      variable: 'PGSSLCERTMODE',
      honours: /^(?:allow|disable)$/,
      advice: 'tsq sends sslcert if the server asks for it',
    },
    sslcrl: { variable: 'PGSSLCRL' },
    sslcrldir: { variable: 'PGSSLCRLDIR' },
    sslsni: { variable: 'PGSSLSNI', honours: /^1$/ },
    sslcompression: { variable: 'PGSSLCOMPRESSION', honours: /^0$/ },
    sslkeylogfile: { honours: NONE },
    ssl_min_protocol_version: {
      variable: 'PGSSLMINPROTOCOLVERSION',
      honours: TLS_VERSION,
      isStrict: true,
    },
    ssl_max_protocol_version: { variable: 'PGSSLMAXPROTOCOLVERSION', honours: TLS_VERSION },
    channel_binding: {
      variable: 'PGCHANNELBINDING',
      honours: /^(?:disable|prefer|require)$/,
      isStrict: true,
    },
    require_auth: {
      variable: 'PGREQUIREAUTH',
      honours: new RegExp(`^(!?)${METHOD}(?:,\\1${METHOD})*$`),
      isStrict: true,
    },
    requirepeer: { variable: 'PGREQUIREPEER' },
    gssencmode: {
      variable: 'PGGSSENCMODE',
      // The plan for TLS decides about `require`.
      honours: /^(?:disable|require)$/,
      advice: 'tsq has no GSSAPI',
    },
    krbsrvname: { variable: 'PGKRBSRVNAME', honours: NONE },
    gsslib: { variable: 'PGGSSLIB', honours: NONE },
    gssdelegation: { variable: 'PGGSSDELEGATION', honours: /^0$/ },

    // Not libpq's: those of pg, and the ways in which hosted databases mark a pooler.
    ssl: {},
    uselibpqcompat: {},
    lock_timeout: { honours: /^\d+/ },
    statement_timeout: TIMEOUTS,
    query_timeout: TIMEOUTS,
    idle_in_transaction_session_timeout: TIMEOUTS,
    schema: { honours: /^public$/, advice: 'set the search_path of the role' },
    pgbouncer: { honours: /^(?:true|false)$/ },
    pool_mode: { honours: /^(?:session|transaction|statement)$/ },
  }),
)

/** Variables of libpq that stand for no parameter. None of them changes what tsq stores. */
const IGNORED_VARIABLES = ['PGDATESTYLE', 'PGTZ', 'PGGEQO']
const PROTECTIVE = /ssl|channel_binding|require|gssenc/

export interface Parameters {
  /** Only those that are honoured. */
  readonly values: ReadonlyMap<string, string>
  /** The names whose value is from the environment. */
  readonly inherited: ReadonlySet<string>
  readonly warnings: readonly string[]
}

/** Adds the environment to the parameters of a URL. @throws {Error} for an invalid request for protection. */
export function resolveParameters(
  given: ReadonlyMap<string, string>,
  env: NodeJS.ProcessEnv,
): Parameters {
  const values = new Map<string, string>()
  const inherited = new Set<string>()
  const warnings: string[] = []
  const inUrl = withKnownNames(given, warnings)
  for (const [name, { variable, honours = ANY, isStrict, advice }] of PARAMETERS) {
    const value = inUrl.get(name) ?? (variable && env[variable])
    if (value === undefined || value === '') continue
    const setting = `${inUrl.has(name) ? name : variable}=${JSON.stringify(value).slice(1, -1)}`
    const remedy = advice === undefined ? '' : `; ${advice}`
    if (honours.test(value)) {
      values.set(name, value)
      if (!inUrl.has(name)) inherited.add(name)
    } else if (isStrict) throw new Error(`${setting} is not valid`)
    else warnings.push(`${setting} has no effect${remedy}`)
  }
  for (const name of IGNORED_VARIABLES) if (env[name]) warnings.push(`${name} has no effect`)
  return { values, inherited, warnings }
}

/** Drops unknown parameters, except other drivers' spellings of one that protects, such as `sslMode`. */
function withKnownNames(
  given: ReadonlyMap<string, string>,
  warnings: string[],
): Map<string, string> {
  const known = new Map<string, string>()
  const names = [...PARAMETERS.keys()]
  for (const [name, value] of given) {
    const meant = names.find((one) => lettersOf(one) === lettersOf(name))
    if (meant === name) known.set(name, value)
    else if (meant !== undefined && PROTECTIVE.test(meant) && !given.has(meant)) {
      known.set(meant, value)
      warnings.push(`${name} is read as ${meant}`)
    } else {
      warnings.push(`the parameter ${JSON.stringify(name)} has no effect${suggestion(name, names)}`)
    }
  }
  return known
}

function lettersOf(name: string): string {
  return name.toLowerCase().replace(/[-_ ]/g, '')
}
