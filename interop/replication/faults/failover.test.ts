import { testScenarios } from './short-forms.ts'

testScenarios('failover')
