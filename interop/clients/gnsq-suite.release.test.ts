import { testClientSuite } from './client-suite.ts'

testClientSuite({ name: 'gnsq', version: '1.0.2', passes: 108 })
