# A game's project, which finds the installed package. test.sh copies it out of the checkout, with the other programs,
# the guide's code and the generated headers.
cmake_minimum_required(VERSION 3.16)
project(linkstead_tests C CXX)
find_package(linkstead 0.1 REQUIRED)

set(LINKAGE shared CACHE STRING "shared or static")
set(CMAKE_C_STANDARD 99)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# Warnings in the SDK's headers count too.
set(CMAKE_NO_SYSTEM_FROM_IMPORTED ON)
add_compile_options(-g1 -Wall -Wextra -Werror -Wpedantic -Wshadow -Wconversion)
add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all "$<$<COMPILE_LANGUAGE:CXX>:-fno-exceptions;-fno-rtti>")
add_link_options(-fsanitize=address,undefined)
link_libraries(linkstead::${LINKAGE})
include_directories(.)

add_executable(misuse misuse.c)
foreach(program units live exceptions driver duel quick_start tour)
  add_executable(${program} ${program}.cpp)
endforeach()
add_library(cursors OBJECT cursors.cpp)
target_compile_options(exceptions PRIVATE -fexceptions)
# Unreal compiles as C++20, whose containers need complete types earlier.
set_target_properties(exceptions PROPERTIES CXX_STANDARD 20)
