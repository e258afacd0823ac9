/** Starts the page. */

import { render } from 'preact'
import { App } from './shell/app.js'
import './styles/base.css'
import './styles/shell.css'
import './styles/components.css'

render(<App />, document.getElementById('app')!)
