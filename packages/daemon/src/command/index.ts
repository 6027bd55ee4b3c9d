export { argument, MissingArgumentError, optional, repeated, UsageError } from './arguments.ts'
export type { Argument, ArgumentTable, Failure } from './arguments.ts'
export { childrenOf, defineVerb } from './command.ts'
export type { Command, CommandEntry, Invocation, Service, Verb, Vocabulary } from './command.ts'
export { CONNECTION } from './environment.ts'
export { synopsis, visibleOptions } from './help.ts'
export { currentIo, type Io } from './io.ts'
export { runCommand } from './run.ts'
export {
  alignColumns,
  coloured,
  painterFor,
  plain,
  print,
  printJson,
  tableLines,
} from './terminal.ts'
export type { Colour, Column, Painter } from './terminal.ts'
