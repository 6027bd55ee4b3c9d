/** The commands of protocol V2, as on the wire. */
const COMMAND_NAMES = [
  'PUB',
  'MPUB',
  'DPUB',
  'PUB_EXT',
  'MPUB_EXT',
  'FIN',
  'REQ',
  'TOUCH',
  'RDY',
  'SUB',
  'NOP',
  'CLS',
  'IDENTIFY',
  'AUTH',
] as const

/** The commands of protocol V1 (nsqd to nsqlookupd), other than IDENTIFY. */
export type LookupCommandName = 'REGISTER' | 'UNREGISTER' | 'PING'
export type ClientCommandName = (typeof COMMAND_NAMES)[number]
export type CommandName = ClientCommandName | LookupCommandName

const BYTES = COMMAND_NAMES.map((name) => Buffer.from(name, 'latin1'))

/** Returns the command with that name, if there is one. `source` is borrowed for the call. */
export function commandAt(
  source: Uint8Array,
  start: number,
  end: number,
): ClientCommandName | undefined {
  for (let i = 0; i < BYTES.length; i++) {
    if (matchesAt(BYTES[i]!, source, start, end)) return COMMAND_NAMES[i]
  }
  return undefined
}

function matchesAt(name: Uint8Array, source: Uint8Array, start: number, end: number): boolean {
  if (name.length !== end - start) return false
  for (let i = 0; i < name.length; i++) if (name[i] !== source[start + i]) return false
  return true
}
