import { testScenarios } from './short-forms.ts'

testScenarios('adopted-data')
