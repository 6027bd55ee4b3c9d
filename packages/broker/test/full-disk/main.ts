// The long form: node packages/broker/dist/test/full-disk/main.js

import { runInParts } from '@tsq/testing'

import { runScenario } from './scenario.ts'

await runInParts({ name: 'full-disk', unit: 'messages', goal: 10_000_000 }, runScenario)
