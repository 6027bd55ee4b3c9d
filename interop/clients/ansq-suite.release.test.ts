import { testClientSuite } from './client-suite.ts'

testClientSuite({ name: 'ansq', version: '0.3.0', passes: 107, fixtures: 'ansq_conftest.py' })
