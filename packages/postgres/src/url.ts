// The syntax of libpq's connection URLs: postgres://user:password@host:port,host:port/database?name=value

export interface UrlParts {
  /** By libpq's names. `host` and `port` are lists with commas. The query overrides the other parts. */
  readonly params: Map<string, string>
  /** The database of the path, regardless of `dbname` and with only some characters decoded. Existing tables may be there. */
  readonly formerDatabase: string
  readonly warnings: string[]
}

const SCHEME = /^postgres(?:ql)?:\/\//
/** Up to the last "@" before the path or the query. A password may contain a "?" that starts no parameter. */
const LOGIN = /^((?:[^/?]|\?(?!\w+=))*)@/
const REST = /^([^/?]*)\/?([^?]*)\??(.*)$/s
const ADDRESS = /^(?:\[(.*)\]|([^:]*))(?::(.*))?$/s
/** Here a space is the likely meaning of "+". */
const WITH_SPACES = new Set(['options', 'application_name'])

/** The check of a `--postgres-url` flag, which is empty by default. */
export function postgresUrlProblem(url: string): string | undefined {
  return url === '' || SCHEME.test(url) ? undefined : 'must begin with postgres://'
}

/** @throws {Error} if a password with a "/" would be taken for a port and a database. */
export function splitUrl(url: string): UrlParts {
  const text = url.replace(SCHEME, '').replace(/[\t\r\n]/g, '')
  const [prefix = '', login = ''] = LOGIN.exec(text) ?? []
  const [, authority = '', path = '', query] = REST.exec(text.slice(prefix.length))!
  const [user = '', ...password] = login.split(':')
  const addresses = authority.split(',').map((one) => ADDRESS.exec(one)!)
  const parts = {
    user,
    password: password.join(':'),
    host: addresses.map(([, ipv6, name]) => ipv6 ?? name).join(),
    port: addresses.map((address) => address[3] ?? '').join(),
    dbname: path,
  }
  const params = new Map<string, string>()
  for (const [name, value] of Object.entries(parts)) {
    if (!/^,*$/.test(value) || (name === 'password' && value !== ''))
      params.set(name, decode(value, decodeURIComponent))
  }
  for (const [name, value] of new URLSearchParams(query)) {
    if (value !== '') params.set(name, value)
  }
  const warnings = [...query!.matchAll(/(?:^|&)(\w+)=[^&]*\+/g)]
    .filter(([, name]) => !WITH_SPACES.has(name!))
    .map(([, name]) => `a "+" in ${name} is read as a space; write %2B for a plus sign`)
  if (prefix === '' && authority.includes(':') && path.includes('@')) {
    const problem = 'a "/" ends the host; if it is part of the password, write %2F for it'
    // The server would quote the rest of the password as the database's name.
    if (/@.*\//s.test(path)) throw new Error(problem)
    warnings.push(problem)
  }
  return { params, formerDatabase: decode(path.replace(/#.*/s, ''), decodeURI), warnings }
}

/** A "%" that starts no valid sequence stands for itself. */
function decode(text: string, decoder: (text: string) => string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (sequence) => {
    try {
      return decoder(sequence)
    } catch {
      return sequence
    }
  })
}
