// The commands and their handlers.

import { ProtocolError } from '@tsq/protocol'

import { identify } from './commands/identify.ts'
import { ping } from './commands/ping.ts'
import { register } from './commands/register.ts'
import { unregister } from './commands/unregister.ts'
import type { Input } from './input.ts'
import type { CommandContext } from './commands/context.ts'

/**
 * Handles a command whose line has been read from `input`.
 *
 * @returns the reply, or undefined while the body is incomplete. The handler then runs again when more bytes arrive, so
 * it must not have changed anything yet.
 * @throws {ProtocolError} which the session sends before it closes the connection.
 */
type CommandHandler = (
  session: CommandContext,
  params: readonly string[],
  input: Input,
) => Buffer | undefined

const handlers = {
  PING: ping,
  IDENTIFY: identify,
  REGISTER: register,
  UNREGISTER: unregister,
} as const satisfies Readonly<Record<string, CommandHandler>>

type CommandName = keyof typeof handlers

/** Runs one command, given as its line. See {@link CommandHandler}. */
export function execute(session: CommandContext, line: string, input: Input): Buffer | undefined {
  const [name = '', ...params] = line.split(' ')
  if (!isCommandName(name)) throw new ProtocolError('E_INVALID', `invalid command ${name}`)
  const reply = handlers[name](session, params, input)
  if (reply !== undefined) session.counters.commands[name] += 1
  return reply
}

function isCommandName(name: string): name is CommandName {
  return Object.hasOwn(handlers, name)
}
