// A separate module keeps the analysis packages out of the SDK's dependencies.
module orbit-sdk/orbitvet

go 1.27.0

require golang.org/x/tools v0.54.0
