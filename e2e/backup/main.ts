// The long form: node e2e/dist/backup/main.js [rounds]

import { parseNumber } from '@tsq/testing'

import { backUpUnderLoad } from './under-load.ts'

const rounds = parseNumber(process.argv[2] ?? 20)
console.log(`${rounds} backups restored all ${await backUpUnderLoad(rounds)} pending messages`)
