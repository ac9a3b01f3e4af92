# Installs the headers, the libraries that cargo has built, a CMake package and a pkg-config file.
cmake_minimum_required(VERSION 3.16)

file(STRINGS ../../Cargo.toml version REGEX "^version = " LIMIT_COUNT 1)
string(REGEX MATCH "[0-9.]+" version "${version}")
project(linkstead VERSION ${version} LANGUAGES C)
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(LINKSTEAD_LIBRARY_DIR "${PROJECT_SOURCE_DIR}/../../target/c-library" CACHE PATH "The directory of the built libraries")
if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "This package installs only on Linux; elsewhere, link the library as docs/guides/c.md describes")
endif()
if(NOT EXISTS "${LINKSTEAD_LIBRARY_DIR}/liblinkstead_c.a")
  message(FATAL_ERROR "${LINKSTEAD_LIBRARY_DIR} has no library; run `cargo build --profile c-library -p linkstead-c`")
endif()

file(STRINGS include/linkstead/linkstead.h abi REGEX "^#define LINKSTEAD_ABI_VERSION ")
string(REGEX MATCH "[0-9]+" abi "${abi}")
set(soname liblinkstead_c.so.${abi})
file(CREATE_LINK ${soname} "${PROJECT_BINARY_DIR}/liblinkstead_c.so" SYMBOLIC)

set(package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/linkstead")
configure_package_config_file(cmake/linkstead-config.cmake.in linkstead-config.cmake
  INSTALL_DESTINATION "${package_dir}" PATH_VARS CMAKE_INSTALL_INCLUDEDIR CMAKE_INSTALL_LIBDIR)
write_basic_package_version_file(linkstead-config-version.cmake COMPATIBILITY SameMajorVersion)
# Both files use relative paths, so the installed directory can be moved.
file(RELATIVE_PATH include_from_lib "${CMAKE_INSTALL_FULL_LIBDIR}" "${CMAKE_INSTALL_FULL_INCLUDEDIR}")
configure_file(cmake/linkstead.pc.in linkstead.pc @ONLY)

install(DIRECTORY include/linkstead TYPE INCLUDE)
install(FILES README.md TYPE DOC)
install(FILES "${LINKSTEAD_LIBRARY_DIR}/liblinkstead_c.a" "${PROJECT_BINARY_DIR}/liblinkstead_c.so" TYPE LIB)
install(FILES "${LINKSTEAD_LIBRARY_DIR}/liblinkstead_c.so" TYPE LIB RENAME ${soname})
install(FILES "${PROJECT_BINARY_DIR}/linkstead.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
install(FILES "${PROJECT_BINARY_DIR}/linkstead-config.cmake" "${PROJECT_BINARY_DIR}/linkstead-config-version.cmake"
  DESTINATION "${package_dir}")
