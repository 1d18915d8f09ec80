//! `orbit conformance`.

use super::Error;
use super::remote::block_on;

pub(super) fn run(args: &orbit_conformance::Args) -> Result<(), Error> {
    match block_on(orbit_conformance::run(args.clone(), &mut std::io::stdout()))? {
        Ok(true) => Ok(()),
        Ok(false) => Err(Error::NotConformant),
        Err(error) => Err(Error::Usage(error.to_string())),
    }
}
