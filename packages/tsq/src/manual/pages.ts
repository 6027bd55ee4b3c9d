// The command table, for the generator of the reference pages.

export { commands } from '../commands.ts'
export { CLIENT_OPTION_FLAGS, loadCommands, type LoadedEntry } from './words.ts'
