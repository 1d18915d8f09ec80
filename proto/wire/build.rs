//! Compiles the `.proto` files in pure Rust, so that building needs no `protoc`.

use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

use prost::Message;

const FILES: [&str; 7] = [
    "orbit/store/v1/store.proto",
    "orbit/history/v1/history.proto",
    "orbit/peer/v1/peer.proto",
    "orbit/engine/v1/engine.proto",
    "orbit/worker/v1/worker.proto",
    "orbit/api/v1/orbit.proto",
    "orbit/node/v1/node.proto",
];

// Allow printing, because Cargo reads a build script's instructions from its standard output.
#[allow(clippy::print_stdout)]
fn main() -> Result<(), Box<dyn Error>> {
    for file in FILES {
        println!("cargo:rerun-if-changed=../proto/{file}");
    }
    let mut descriptors = protox::compile(FILES, ["../proto"])?;
    let mut generated = descriptors.clone();
    // Skip three packages: `orbit-proto` has the store and peer types, and `orbit-actors` encodes history events by
    // hand.
    generated.file.retain(|file| !["orbit.store.v1", "orbit.peer.v1", "orbit.history.v1"].contains(&file.package()));
    let mut config = tonic_prost_build::Config::new();
    config.enable_type_names();
    // Use ordered maps, so that equal messages encode to equal bytes.
    let builder = tonic_prost_build::configure().bytes(".").btree_map(".");
    builder.extern_path(".orbit.store.v1", "::orbit_proto::store").compile_fds_with_config(generated, config)?;
    // Strip all comments except those of the public APIs, which reflection and the OpenAPI document show.
    for file in
        descriptors.file.iter_mut().filter(|file| !["orbit.api.v1", "orbit.worker.v1"].contains(&file.package()))
    {
        file.source_code_info = None;
    }
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("descriptors.binpb"), descriptors.encode_to_vec())?;
    Ok(())
}
