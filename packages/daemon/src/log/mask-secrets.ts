const NEXT_URL = /(?=,\s*[a-z][a-z\d+.-]*:\/\/)/i
/** The comma before a list item or the name of a flag, and then the scheme. */
const PREFIX = /^(?:,\s*|--?[\w-]+=)?(?:([a-z][a-z\d+.-]*):\/\/)?/i
/** An optional login, a host and an optional port. */
const AUTHORITY = /^([^/?#]*@)?(?:\[[^\]]*\]|[^:/?#@]*)(?::\d*)?(?=$|[/?#])/
const WITHOUT_PATH = /^(?:nats|tls)$/i
const SECRET_PARAM =
  /([?&][^=&#]*(?:secret|token|key|pass|pwd|auth|credential|signature)[^=&#]*=)[^&#]*/gi
/** A client option or a header. The rest of the text is the secret. */
const SECRET_REST = /(\bauth[_-]sec\w*[,=]|\bauthorization(?::(?!\d)| ))[^]+/i
/** A password hash in the format of nsqadmin or crypt(3), also after a shell has expanded its `$` parts. */
const PASSWORD_HASH = /(?:\bscrypt(?=[$\d\\])|\$(?:2[abxy]|argon2\w*|apr1|[156y])(?=\$))[^\s"':]+/g
const URL_IN_TEXT = /\b[a-z][a-z\d+.-]*:\/\/[^\s"]*[^\s"),.;:]/gi

/** Masks password hashes, and the secrets of URLs with a password, in a sentence that may quote what a user wrote. */
export function maskSecretsIn(text: string): string {
  return text
    .replace(URL_IN_TEXT, (url) => (/\/\/.*:.*@|\?/.test(url) ? maskSecrets(url) : url))
    .replace(PASSWORD_HASH, 'xxx')
}

/** Masks password hashes, logins and secret query parameters in an address, a list of URLs or a word of a command line. */
export function maskSecrets(text: string): string {
  return text
    .split(NEXT_URL)
    .map(maskLogin)
    .join('')
    .replace(SECRET_PARAM, '$1xxx')
    .replace(SECRET_REST, '$1xxx')
    .replace(PASSWORD_HASH, 'xxx')
}

function maskLogin(address: string): string {
  const [prefix, scheme = ''] = PREFIX.exec(address)!
  const rest = address.slice(prefix.length)
  const authority = WITHOUT_PATH.test(scheme) ? null : AUTHORITY.exec(rest)
  // Without a valid authority, the password may contain an unescaped "/", "?" or "#".
  const loginLength = authority === null ? rest.lastIndexOf('@') + 1 : (authority[1]?.length ?? 0)
  return loginLength === 0 ? address : `${prefix}xxx:xxx@${rest.slice(loginLength)}`
}
