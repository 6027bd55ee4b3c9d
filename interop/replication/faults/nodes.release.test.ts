import { testScenarios } from './short-forms.ts'

testScenarios('nodes')
