// The command table and dispatch.

import type { CommandContext } from './command-context.ts'
import { auth } from './commands/auth.ts'
import { cls } from './commands/cls.ts'
import { dpub } from './commands/dpub.ts'
import { fin } from './commands/fin.ts'
import { identify } from './commands/identify.ts'
import { mpub, mpubExt } from './commands/mpub.ts'
import { nop } from './commands/nop.ts'
import { pub } from './commands/pub.ts'
import { pubExt } from './commands/pub-ext.ts'
import { rdy } from './commands/rdy.ts'
import { renew } from './commands/renew.ts'
import { finExt, progress } from './commands/reports.ts'
import { req } from './commands/req.ts'
import { sub } from './commands/sub.ts'
import { touch } from './commands/touch.ts'
import { EchoError } from './echo-error.ts'
import type { Input } from './input.ts'

/**
 * Runs the command in `input`, whose line has been split into tokens. Returns the offset at which
 * the next command begins, or one of the negative outcomes of `input.ts`.
 *
 * NEED_MORE means that the body is incomplete, and WAIT that an auth server or the cluster must be
 * asked first. In both cases the handler is later called again from the beginning, so it must not
 * have changed anything.
 *
 * @throws {ProtocolError} which the session sends before it closes the connection.
 */
export type CommandHandler = (session: CommandContext, input: Input) => number

const handlers: Readonly<Record<string, CommandHandler>> = {
  FIN: fin,
  FIN_EXT: finExt,
  PROGRESS: progress,
  RDY: rdy,
  REQ: req,
  TOUCH: touch,
  RENEW: renew,
  PUB: pub,
  MPUB: mpub,
  DPUB: dpub,
  PUB_EXT: pubExt,
  MPUB_EXT: mpubExt,
  NOP: nop,
  SUB: sub,
  CLS: cls,
  IDENTIFY: identify,
  AUTH: auth,
}

const byName = new Map(Object.entries(handlers))

/** Runs IDENTIFY, with which a client asks for TLS, and refuses every other command. */
export function executeWithoutTls(session: CommandContext, input: Input): number {
  if (input.text(0) === 'IDENTIFY') return identify(session, input)
  throw new EchoError('E_INVALID', 'cannot ', input.token(0), ' in current state (TLS required)')
}

const F = 70
const I = 73
const N = 78
const P = 80
const U = 85
const B = 66
const SP = 32

/** Runs one command. See {@link CommandHandler}. */
export function execute(session: CommandContext, input: Input): number {
  const { bytes } = input
  const at = input.start
  const third = bytes[at + 2]
  if (bytes[at + 3] === SP) {
    // FIN and PUB come with every message, so they are recognised without creating a string.
    if (bytes[at] === F && bytes[at + 1] === I && third === N) return fin(session, input)
    if (bytes[at] === P && bytes[at + 1] === U && third === B) return pub(session, input)
  }
  const name = input.text(0)
  const handler = byName.get(name)
  if (handler === undefined) {
    throw new EchoError('E_INVALID', 'invalid command ', input.token(0))
  }
  return handler(session, input)
}
