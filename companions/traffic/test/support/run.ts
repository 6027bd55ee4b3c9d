// The sniffer's commands as a program of their own.

import { runCommand } from '@tsq/daemon/command'

import { commands } from './verbs.ts'

await runCommand(commands, process.argv.slice(2))
