import { nkeys } from '@nats-io/transport-node'

type KeyPair = ReturnType<typeof nkeys.createUser>

/** All that an account may use without a limit. */
const LIMITS = {
  subs: -1,
  data: -1,
  payload: -1,
  imports: -1,
  exports: -1,
  wildcards: true,
  conn: -1,
  leaf: -1,
  mem_storage: -1,
  disk_storage: -1,
  streams: -1,
  consumer: -1,
}

/** The permissions that a tsq user needs, as listed in the guide. */
const SUBJECTS = ['tsq.>', '_INBOX.>', '$JS.API.>']

/** An operator, its accounts and a user, as `nsc` would make them. */
export interface Operation {
  /** Their part of the server configuration. */
  readonly config: string
  /** What the user's `.creds` file holds. */
  readonly credentials: string
}

export function makeOperation(): Operation {
  const operator = nkeys.createOperator()
  const [system, account] = [nkeys.createAccount(), nkeys.createAccount()]
  const user = nkeys.createUser()
  const accountClaims = { type: 'account', version: 2, limits: LIMITS }
  // The system account must not have JetStream.
  const systemLimits = { ...LIMITS, mem_storage: 0, disk_storage: 0 }
  const allowed = { allow: SUBJECTS }
  const limits = { subs: -1, data: -1, payload: -1 }
  const userClaims = { type: 'user', version: 2, pub: allowed, sub: allowed, ...limits }
  const tokens = {
    operator: token(operator, operator, { type: 'operator', version: 2 }),
    system: token(operator, system, { ...accountClaims, limits: systemLimits }),
    account: token(operator, account, accountClaims),
    user: token(account, user, userClaims),
  }
  return {
    config: `
operator: ${tokens.operator}
system_account: ${system.getPublicKey()}
resolver: MEMORY
resolver_preload {
  ${system.getPublicKey()}: ${tokens.system}
  ${account.getPublicKey()}: ${tokens.account}
}`,
    credentials: `-----BEGIN NATS USER JWT-----
${tokens.user}
------END NATS USER JWT------

-----BEGIN USER NKEY SEED-----
${Buffer.from(user.getSeed()).toString()}
------END USER NKEY SEED------
`,
  }
}

function token(issuer: KeyPair, subject: KeyPair, nats: object): string {
  const claims = {
    jti: subject.getPublicKey(),
    iat: Math.floor(Date.now() / 1_000),
    iss: issuer.getPublicKey(),
    sub: subject.getPublicKey(),
    name: 'test',
    nats,
  }
  const text = `${encoded({ typ: 'JWT', alg: 'ed25519-nkey' })}.${encoded(claims)}`
  return `${text}.${Buffer.from(issuer.sign(Buffer.from(text))).toString('base64url')}`
}

function encoded(part: object): string {
  return Buffer.from(JSON.stringify(part)).toString('base64url')
}
