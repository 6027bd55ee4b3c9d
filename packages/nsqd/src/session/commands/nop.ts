import type { CommandContext } from '../command-context.ts'
import type { Input } from '../input.ts'

/** NOP LF: the response to a heartbeat. */
export function nop(_session: CommandContext, input: Input): number {
  return input.next
}
