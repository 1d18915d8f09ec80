name: echo
version: 1.0.0
input: {type: object, required: [text], properties: {text: {type: string}}}
tasks: {echo: {version: 1.0.0}}
steps: [{id: echo, task: echo, input: "${input.text}"}]
result: "${steps.echo.output}"
